package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// onlyRecord returns the record of the last change, which must have exactly one.
func (l *loggedShard) onlyRecord() record.Record {
	l.t.Helper()
	require.Len(l.t, l.fx.Journal.Ends, 1)
	l.saveRecords()
	last := l.segments[len(l.segments)-1]
	r, err := record.Parse(last[len(last)-1])
	require.NoError(l.t, err)
	return r
}

func TestParseRecord(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	spec := l.spec("mail", "hello")
	spec.Retry, spec.Delay = 60, 0
	id := l.add(spec)
	put := l.onlyRecord()
	j := l.get(id)
	want := record.Job{ID: id, Body: j.Body, Created: j.Created, Expires: j.Expires, NextQueue: j.NextQueue, Retry: 60, Repl: j.Repl, State: uint8(Queued)}
	require.Equal(t, record.Record{Kind: record.KindPut, ID: id, Job: want, Flags: record.QueuedOnce | record.First, Queue: []byte("mail")}, put)
	require.Equal(t, "hello", string(put.Job.Body))

	l.fetch("mail", 1)
	state := l.onlyRecord()
	require.Equal(t, record.Record{
		Kind: record.KindState, ID: id, Flags: record.Delivered | record.QueuedOnce,
		Job: record.Job{State: uint8(Active), NextQueue: l.now + 60_000},
	}, state)

	require.True(t, l.s.Ack(l.now, &id, &l.fx))
	require.Equal(t, record.Record{Kind: record.KindDel, ID: id}, l.onlyRecord())

	require.NoError(t, l.s.SetPause(l.now, []byte("mail"), PauseIn|PauseOut, false, &l.fx))
	require.Equal(t, record.Record{Kind: record.KindQueue, Queue: []byte("mail"), Pause: uint8(PauseIn | PauseOut)}, l.onlyRecord())

	l.s.Flush(l.now, 3, 9, &l.fx)
	require.Equal(t, record.Record{Kind: record.KindFlush, Low: 3, High: 9}, l.onlyRecord())

	clock := record.Clock{Ahead: -5, Boot: [16]byte{1}, Up: 7}
	l.s.SetClock(clock, &l.fx)
	require.Equal(t, record.Record{Kind: record.KindClock, Clock: clock}, l.onlyRecord())
}

// Records name the other nodes that hold a job.
func TestParseRecordWithHolders(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
	m.pass(500)
	records := logSnapshot(m.nodes[0])
	require.Len(t, records, 1)
	var r record.Record
	var holders nodeset.List
	require.NoError(t, r.Decode(records[0], &holders))
	require.Equal(t, id, r.ID)
	require.ElementsMatch(t, []nodeset.ID{m.nodes[0].id, m.nodes[1].id, m.nodes[2].id}, holders)
}

// FuzzParseRecord checks that no record makes record.Parse panic, and that it can read each record that Replay accepts.
func FuzzParseRecord(f *testing.F) {
	l := newLoggedShard(f, 1)
	id := l.add(l.spec("q", "body"))
	l.fetch("q", 1)
	l.s.Ack(l.now, &id, &l.fx)
	dead := l.add(l.specWithPriority("q", "body", 3))
	require.True(f, l.s.Bury(l.now, &dead, Blame{Reason: []byte("why")}, &l.fx))
	require.NoError(f, l.s.SetPause(l.now, []byte("q"), PauseIn, true, &l.fx))
	l.s.NotePurge([]byte("q"), Purgeable, l.now, &l.fx)
	l.s.Flush(l.now, 0, 65535, &l.fx)
	l.s.SetClock(record.Clock{Ahead: 5, Up: 7}, &l.fx)
	l.saveRecords()
	for _, rec := range l.segments[0] {
		f.Add(rec)
	}
	f.Add(unknownNote())
	f.Fuzz(func(t *testing.T, rec []byte) {
		r, err := record.Parse(rec)
		if err != nil {
			require.ErrorIs(t, err, wire.ErrCorrupt)
			require.Error(t, NewShard(t0, Limits{Nodes: &nodeset.List{{1}}}).Replay(rec, 1))
			return
		}
		require.Contains(t, []string{
			record.KindPut, record.KindState, record.KindDel, record.KindQueue, record.KindFlush, record.KindClock, record.KindSetting, record.KindList, record.KindExpiry, record.KindToken,
			record.KindRevision, record.KindYield, record.KindFailure, record.KindJobKind, record.KindTubePause,
			record.KindKey, record.KindSchedule, record.KindFinished, record.KindRules, record.KindRateUse, record.KindNote,
		}, r.Kind)
		if r.Kind == record.KindPut {
			require.Equal(t, r.ID, r.Job.ID)
		}
		require.NotEmpty(t, State(r.Job.State).String())
	})
}

// unknownNote returns a note of a later version, for the hash 700.
func unknownNote() []byte {
	id := jobid.New(700, [2]uint64{1, 2}, [4]byte{3}, 60, false)
	note := record.AppendFreeKey(nil, &id)
	note[record.NoteHead-1] = 200
	return note
}

// putOf returns the record of a job, without its holders and attributes.
func putOf(j *Job) []byte {
	return record.AppendPut(nil, 0, &record.Job{
		ID: j.ID, Body: j.Body, Created: j.Created, Expires: j.Expires, NextQueue: j.NextQueue, Delay: j.Delay, Retry: j.Retry,
		Repl: j.Repl, Nacks: j.Nacks, Redeliveries: j.Redeliveries, State: uint8(j.State),
	}, j.Queue, nil, nil)
}
