package wire_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

func queuesNamed(names ...string) wire.QueueSet {
	var keys []wire.QueueKey
	for _, name := range names {
		keys = append(keys, wire.KeyOfQueue([]byte(name)))
	}
	return wire.QueueSetOf(keys...)
}

func TestQueueSet(t *testing.T) {
	t.Parallel()
	set := queuesNamed("a", "b", "c").And(queuesNamed("d", "c", "b"))
	for name, want := range map[string]bool{"a": false, "b": true, "c": true, "d": false} {
		id := jobid.New(jobid.Hash16([]byte(name)), [2]uint64{1, 2}, [4]byte{}, 60, false)
		require.Equal(t, want, set.Has([]byte(name)), name)
		require.Equal(t, want, set.MayHaveJob(&id), name)
	}
}

func TestStagesInMessages(t *testing.T) {
	t.Parallel()
	status := wire.Lead{Serves: true, KnowsStages: true, HasBacklog: true, Deferred: queuesNamed("a", "b")}
	gotStatus, err := wire.DecodeLead(status.Append(nil))
	require.NoError(t, err)
	require.Equal(t, status, gotStatus)

	m := wire.Gather{Step: wire.AskAll, Stage: wire.Stage{Only: queuesNamed("a"), Later: queuesNamed("b")}, Sizes: []wire.QueueSize{{Key: 7, Jobs: 9}}}
	b := m.Append(nil)
	got, err := wire.DecodeGather(b)
	require.NoError(t, err)
	require.Equal(t, m, got)
	for size := range b {
		_, err = wire.DecodeGather(b[:size])
		require.ErrorIs(t, err, wire.ErrCorrupt)
	}
}
