package table_test

import (
	"fmt"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

func TestAttributesSize(t *testing.T) {
	require.EqualValues(t, table.AttributesSize, unsafe.Sizeof(table.Attributes{}))
}

// Reasons count as live bytes of the AOF, as bodies do. After a rewrite all bytes are live.
func TestReasonsCountAsLiveBytes(t *testing.T) {
	t.Parallel()
	l := storetest.NewLoggedShard(t, 1)
	for i := range 50 {
		id := l.Add(l.Spec("q", fmt.Sprint(i)))
		require.True(t, l.S.Bury(l.Now, &id, protocol.Blame{Reason: []byte(strings.Repeat("r", 10*i))}, &l.Fx))
	}
	l.SaveRecords()
	l.Rewrite()
	written := int64(0)
	for _, rec := range l.Segments[0] {
		written += int64(len(rec))
	}
	require.InDelta(t, written, l.LiveBytes()[l.Newest()], 50*8)
	l.Check()
}

// A restart restores attributes, dead jobs and back-offs, from the first records and from rewritten ones.
func TestAttributesAreLogged(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		l := storetest.NewLoggedShard(t, seed)
		var ids []jobid.ID
		for i := range 60 {
			spec := l.SpecWithPriority("q", fmt.Sprint(i), uint32(wire.DefaultPriority+i%3-1))
			if i%2 == 0 {
				spec.Attributes = &wire.Attributes{Priority: uint32(i), MaxTries: uint16(i % 4), BackoffFirst: uint32(i % 3), BackoffMax: uint32(i % 3 * 4)}
			}
			ids = append(ids, l.Add(spec))
			l.SaveRecords()
		}
		for range 400 {
			id := ids[l.Rnd.IntN(len(ids))]
			switch l.Rnd.IntN(8) {
			case 0:
				l.S.Bury(l.Now, &id, protocol.Blame{Reason: []byte(fmt.Sprint("because ", l.Rnd.IntN(100)))}, &l.Fx)
			case 1:
				l.S.KickJob(l.Now, &id, &l.Fx)
			case 2, 3:
				l.S.Nack(l.Now, &id, &protocol.Refusal{Delay: int64(l.Rnd.IntN(100) - 50), Reason: []byte("n")}, &l.Fx)
			case 4:
				l.S.Promote(&id, l.Rnd.Uint32N(2000), &l.Fx)
			case 5:
				l.Pass(1)
			default:
				l.Fetch("q", 2)
			}
			l.SaveRecords()
			if l.Rnd.IntN(50) == 0 {
				l.Rotate()
			}
		}
		l.S.Nack(l.Now, &ids[0], nil, &l.Fx)
		l.SaveRecords()
		for _, rewritten := range []bool{false, true} {
			if rewritten {
				l.Rewrite()
			}
			fresh, _ := l.Restart(model.Trust{Complete: true})
			for _, id := range ids {
				want := l.Get(id)
				got := fresh.Get(id)
				require.Equal(t, want.State, got.State, id)
				require.Equal(t, want.Attributes == nil, got.Attributes == nil)
				if want.Attributes == nil {
					continue
				}
				a := *want.Attributes
				b := *got.Attributes
				require.Equal(t, string(a.Reason), string(b.Reason))
				a.Reason = nil
				b.Reason = nil
				require.Equal(t, a, b)
			}
		}
	}
}
