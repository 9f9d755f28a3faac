package store

import (
	"fmt"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

func TestAttributesSize(t *testing.T) {
	require.EqualValues(t, attributesSize, unsafe.Sizeof(attributes{}))
}

// Reasons count as live bytes of the AOF, as bodies do. After a rewrite all bytes are live.
func TestReasonsCountAsLiveBytes(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	for i := range 50 {
		id := l.add(l.spec("q", fmt.Sprint(i)))
		require.True(t, l.s.Bury(l.now, &id, Blame{Reason: []byte(strings.Repeat("r", 10*i))}, &l.fx))
	}
	l.saveRecords()
	l.rewrite()
	written := int64(0)
	for _, rec := range l.segments[0] {
		written += int64(len(rec))
	}
	require.InDelta(t, written, l.liveBytes()[l.newest()], 50*8)
	l.check()
}

// A restart restores attributes, dead jobs and back-offs, from the first records and from rewritten ones.
func TestAttributesAreLogged(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		l := newLoggedShard(t, seed)
		var ids []jobid.ID
		for i := range 60 {
			spec := l.specWithPriority("q", fmt.Sprint(i), uint32(wire.DefaultPriority+i%3-1))
			if i%2 == 0 {
				spec.Attributes = &wire.Attributes{Priority: uint32(i), MaxTries: uint16(i % 4), BackoffFirst: uint32(i % 3), BackoffMax: uint32(i % 3 * 4)}
			}
			ids = append(ids, l.add(spec))
			l.saveRecords()
		}
		for range 400 {
			id := ids[l.rnd.IntN(len(ids))]
			switch l.rnd.IntN(8) {
			case 0:
				l.s.Bury(l.now, &id, Blame{Reason: []byte(fmt.Sprint("because ", l.rnd.IntN(100)))}, &l.fx)
			case 1:
				l.s.KickJob(l.now, &id, &l.fx)
			case 2, 3:
				l.s.Nack(l.now, &id, &Refusal{Delay: int64(l.rnd.IntN(100) - 50), Blame: Blame{Reason: []byte("n")}}, &l.fx)
			case 4:
				l.s.Promote(&id, l.rnd.Uint32N(2000), &l.fx)
			case 5:
				l.pass(1)
			default:
				l.fetch("q", 2)
			}
			l.saveRecords()
			if l.rnd.IntN(50) == 0 {
				l.rotate()
			}
		}
		l.s.Nack(l.now, &ids[0], nil, &l.fx)
		l.saveRecords()
		for _, rewritten := range []bool{false, true} {
			if rewritten {
				l.rewrite()
			}
			fresh, _ := l.restart(Trust{Complete: true})
			for _, id := range ids {
				want, got := l.get(id), fresh.get(id)
				require.Equal(t, want.State, got.State, id)
				require.Equal(t, want.Attributes == nil, got.Attributes == nil)
				if want.Attributes == nil {
					continue
				}
				a, b := *want.Attributes, *got.Attributes
				require.Equal(t, string(a.Reason), string(b.Reason))
				a.Reason, b.Reason = nil, nil
				require.Equal(t, a, b)
			}
		}
	}
}
