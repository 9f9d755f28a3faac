package table_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// onlyRecord returns the record of the last change, which must have exactly one.
func onlyRecord(l *storetest.LoggedShard) record.Record {
	l.T.Helper()
	require.Len(l.T, l.Fx.Journal.Ends, 1)
	l.SaveRecords()
	last := l.Segments[len(l.Segments)-1]
	r, err := record.Parse(last[len(last)-1])
	require.NoError(l.T, err)
	return r
}

func TestParseRecord(t *testing.T) {
	t.Parallel()
	l := storetest.NewLoggedShard(t, 1)
	spec := l.Spec("mail", "hello")
	spec.Retry = 60
	spec.Delay = 0
	id := l.Add(spec)
	put := onlyRecord(l)
	j := l.Get(id)
	want := record.Job{ID: id, Body: j.Body, Created: j.Created, Expires: j.Expires, NextQueue: j.NextQueue, Retry: 60, Repl: j.Repl, State: uint8(model.Queued)}
	require.Equal(t, record.Record{Kind: record.KindPut, ID: id, Job: want, Flags: record.QueuedOnce | record.First, Queue: []byte("mail")}, put)
	require.Equal(t, "hello", string(put.Job.Body))

	l.Fetch("mail", 1)
	state := onlyRecord(l)
	require.Equal(t, record.Record{
		Kind: record.KindState, ID: id, Flags: record.Delivered | record.QueuedOnce,
		Job: record.Job{State: uint8(model.Active), NextQueue: l.Now + 60_000},
	}, state)

	require.True(t, l.S.Ack(l.Now, &id, &l.Fx))
	require.Equal(t, record.Record{Kind: record.KindDel, ID: id}, onlyRecord(l))

	require.NoError(t, l.S.SetPause(l.Now, []byte("mail"), model.PauseIn|model.PauseOut, false, &l.Fx))
	require.Equal(t, record.Record{Kind: record.KindQueue, Queue: []byte("mail"), Pause: uint8(model.PauseIn | model.PauseOut)}, onlyRecord(l))

	l.S.Flush(l.Now, 3, 9, &l.Fx)
	require.Equal(t, record.Record{Kind: record.KindFlush, Low: 3, High: 9}, onlyRecord(l))

	clock := record.Clock{Ahead: -5, Boot: [16]byte{1}, Up: 7}
	l.S.Table.SetClock(clock, &l.Fx)
	require.Equal(t, record.Record{Kind: record.KindClock, Clock: clock}, onlyRecord(l))
}

// Records name the other nodes that hold a job.
func TestParseRecordWithHolders(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
	m.Pass(500)
	records := storetest.LogSnapshot(m.Nodes[0])
	require.Len(t, records, 1)
	var r record.Record
	var holders nodeset.List
	require.NoError(t, r.Decode(records[0], &holders))
	require.Equal(t, id, r.ID)
	require.ElementsMatch(t, []nodeset.ID{m.Nodes[0].ID, m.Nodes[1].ID, m.Nodes[2].ID}, holders)
}

// FuzzParseRecord checks that no record makes record.Parse panic, and that it can read each record that Replay accepts.
func FuzzParseRecord(f *testing.F) {
	l := storetest.NewLoggedShard(f, 1)
	id := l.Add(l.Spec("q", "body"))
	l.Fetch("q", 1)
	l.S.Ack(l.Now, &id, &l.Fx)
	dead := l.Add(l.SpecWithPriority("q", "body", 3))
	require.True(f, l.S.Bury(l.Now, &dead, protocol.Blame{Reason: []byte("why")}, &l.Fx))
	require.NoError(f, l.S.SetPause(l.Now, []byte("q"), model.PauseIn, true, &l.Fx))
	l.S.NotePurge([]byte("q"), model.Purgeable, l.Now, &l.Fx)
	l.S.Flush(l.Now, 0, 65535, &l.Fx)
	l.S.Table.SetClock(record.Clock{Ahead: 5, Up: 7}, &l.Fx)
	l.SaveRecords()
	for _, rec := range l.Segments[0] {
		f.Add(rec)
	}
	f.Add(storetest.UnknownNote())
	f.Fuzz(func(t *testing.T, rec []byte) {
		r, err := record.Parse(rec)
		if err != nil {
			require.ErrorIs(t, err, wire.ErrCorrupt)
			require.Error(t, storetest.NewBareShard(storetest.T0, model.Limits{Nodes: &nodeset.List{{1}}}).Replay(rec, 1))
			return
		}
		require.Contains(t, []string{
			record.KindPut, record.KindState, record.KindDel, record.KindQueue, record.KindFlush, record.KindClock, record.KindSetting, record.KindList, record.KindExpiry, record.KindToken,
			record.KindRevision, record.KindYield, record.KindHeadStart, record.KindFailure, record.KindTubePause,
			record.KindKey, record.KindSchedule, record.KindSkips, record.KindFinished, record.KindRules, record.KindRateUse, record.KindNote,
		}, r.Kind)
		if r.Kind == record.KindPut {
			require.Equal(t, r.ID, r.Job.ID)
		}
		require.NotEmpty(t, model.State(r.Job.State).String())
	})
}
