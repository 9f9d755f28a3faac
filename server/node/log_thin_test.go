package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// passage is a node whose jobs pass a backlog. Its log does its work only in RunLog.
type passage struct {
	t       *testing.T
	n       *Node
	fs      *memfs.FS
	backlog []store.ID
	passed  []store.ID
}

var passageLog = LogOptions{Dir: logDir, Policy: aof.Always, SegmentSize: 64 << 10}

func newPassage(t *testing.T, backlog int) *passage {
	n, err := New(Options{ID: testID, Manual: true})
	require.NoError(t, err)
	t.Cleanup(func() { _ = n.Close() })
	p, o := &passage{t: t, n: n, fs: memfs.New()}, passageLog
	o.FS = p.fs
	_, err = n.OpenLog(context.Background(), o)
	require.NoError(t, err)
	n.SetReclaim(100, 1)
	for len(p.backlog) < backlog {
		p.backlog = append(p.backlog, p.add("backlog")...)
		n.RunLog()
	}
	return p
}

// add adds a batch of jobs.
func (p *passage) add(queue string) (ids []store.ID) {
	var logged LogPos
	for range 8 {
		id, _, err := p.n.Add(spec(queue, strings.Repeat("x", 512)), false, &logged)
		require.NoError(p.t, err)
		ids = append(ids, id)
	}
	require.NoError(p.t, logged.Wait())
	return ids
}

func (p *passage) ack(ids []store.ID) {
	var logged LogPos
	for _, id := range ids {
		ok, err := p.n.runHere(wire.OpAck, &id, &logged)
		require.True(p.t, ok && err == nil, "%v", err)
	}
	require.NoError(p.t, logged.Wait())
	p.passed = append(p.passed, ids...)
}

// Jobs that pass a backlog write hardly more than they do without one, and the log stays within its bounds.
func TestBacklogIsNotRewrittenForGarbage(t *testing.T) {
	t.Parallel()
	written := func(backlog int) (bytes int64) {
		p := newPassage(t, backlog)
		p.fs.OnOp(func(op memfs.Op) error {
			if op.Kind == memfs.Write && op.Len != passageLog.SegmentSize-aof.SegmentHeader { // not the zeros of a spare
				bytes += op.Len
			}
			return nil
		})
		for range 4000 {
			p.ack(p.add("q"))
			p.n.RunLog()
			require.Less(t, p.fs.Used(), int64(backlog)*650*5/2+4*passageLog.SegmentSize)
		}
		return bytes
	}
	with, without := written(1000), written(0)
	t.Logf("%d bytes with a backlog, %d without", with, without)
	require.Less(t, float64(with)/float64(without), 1.1)
}

// The power fails at each step of the compactor, while some jobs of the backlog end too. No job is lost, and none comes back.
func TestPowerLossWhileThinning(t *testing.T) {
	t.Parallel()
	p, rnd := newPassage(t, 200), rand.New(rand.NewPCG(1, 1))
	thinned := 0
	var waiting []store.ID
	for i := range 120 {
		if waiting = append(waiting, p.add("q")...); i > 20 {
			p.ack(waiting[:8])
			p.ack(p.backlog[len(p.backlog)-1:])
			waiting, p.backlog = waiting[8:], p.backlog[:len(p.backlog)-1]
		}
		var crashes []*memfs.FS
		p.fs.OnOp(func(op memfs.Op) error {
			if crashes = append(crashes, p.fs.CrashRandom(rnd)); op.Kind == memfs.Rename {
				thinned++
			}
			return nil
		})
		p.n.RunLog()
		p.fs.OnOp(nil)
		for _, fs := range crashes {
			survivor, _ := openNode(t, fs, passageLog)
			require.Equal(t, len(p.backlog)+len(waiting), survivor.Jobs())
			for _, id := range p.passed {
				require.False(t, survivor.knows(&id), "a job came back")
			}
			require.NoError(t, survivor.Close())
		}
	}
	require.GreaterOrEqual(t, thinned, 3)
}

// Records take more space than the store counts for them. That is no garbage, so they are not rewritten again and again.
func TestOverheadIsNoGarbage(t *testing.T) {
	t.Parallel()
	p := newPassage(t, 0)
	p.n.SetReclaim(5, 1)
	var logged LogPos
	for i := range 10_000 {
		require.NoError(t, p.n.SetPause(fmt.Append(nil, i), store.PauseOut, false, &logged))
		if i%50 == 0 {
			require.NoError(t, logged.Wait())
		}
	}
	log := p.n.journal.Load().log
	last := log.Head() + 60
	p.fs.OnOp(func(op memfs.Op) error {
		if op.Kind == memfs.Create && log.Head() >= last {
			p.n.SetReclaim(0, 1) // so that RunLog returns
		}
		return nil
	})
	for range 20 { // the compactor rests while the head is nearly empty
		p.ack(p.add("q"))
		p.n.RunLog()
	}
	require.Less(t, log.Head(), last)
}
