package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// onlyRecord returns the record of the last change, which must have exactly one.
func (l *loggedShard) onlyRecord() Record {
	l.t.Helper()
	require.Len(l.t, l.fx.Journal.Ends, 1)
	l.saveRecords()
	last := l.segments[len(l.segments)-1]
	r, err := ParseRecord(last[len(last)-1])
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
	want := l.get(id)
	want.DeliverySeq, want.Holders = 0, Set{} // are not in the log
	require.Equal(t, Record{Kind: KindPut, ID: id, Job: &want, QueuedOnce: true, Queue: "mail"}, put)
	require.Equal(t, "hello", string(put.Job.Body))

	l.fetch("mail", 1)
	state := l.onlyRecord()
	require.Equal(t, Record{
		Kind: KindState, ID: id, Delivered: true, QueuedOnce: true,
		Job: &Job{ID: id, State: Active, NextQueue: l.now + 60_000},
	}, state)

	require.True(t, l.s.Ack(l.now, &id, &l.fx))
	require.Equal(t, Record{Kind: KindDel, ID: id}, l.onlyRecord())

	require.NoError(t, l.s.SetPause(l.now, []byte("mail"), PauseIn|PauseOut, false, &l.fx))
	require.Equal(t, Record{Kind: KindQueue, Queue: "mail", Pause: PauseIn | PauseOut}, l.onlyRecord())

	l.s.Flush(l.now, 3, 9, &l.fx)
	require.Equal(t, Record{Kind: KindFlush, Low: 3, High: 9}, l.onlyRecord())

	clock := Clock{Ahead: -5, Boot: [16]byte{1}, Up: 7}
	l.s.SetClock(clock, &l.fx)
	require.Equal(t, Record{Kind: KindClock, Clock: clock}, l.onlyRecord())
}

// Records name the other nodes that hold a job.
func TestParseRecordWithHolders(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
	m.pass(500)
	records := logSnapshot(m.nodes[0])
	require.Len(t, records, 1)
	r, err := ParseRecord(records[0])
	require.NoError(t, err)
	require.Equal(t, id, r.ID)
	require.ElementsMatch(t, []NodeID{m.nodes[0].id, m.nodes[1].id, m.nodes[2].id}, r.Holders)
}

func TestParseRecordRefuses(t *testing.T) {
	t.Parallel()
	state := append([]byte{recState}, make([]byte, stateSize-1)...)
	_, err := ParseRecord(state)
	require.NoError(t, err)
	state[26] = byte(NumStates)
	for name, rec := range map[string][]byte{
		"empty": nil, "kind": {99}, "put": append([]byte{recPut}, make([]byte, putFixed)...), "state": state,
		"short": state[:9], "pause": {recQueue, 4, 'q'}, "flush": {recFlush, 9, 0, 3, 0},
	} {
		_, err := ParseRecord(rec)
		require.ErrorIs(t, err, ErrCorrupt, name)
	}
}

// FuzzParseRecord checks that no record makes ParseRecord panic, and that it can read each record that Replay accepts.
func FuzzParseRecord(f *testing.F) {
	l := newLoggedShard(f, 1)
	id := l.add(l.spec("q", "body"))
	l.fetch("q", 1)
	l.s.Ack(l.now, &id, &l.fx)
	dead := l.add(l.specWithPriority("q", "body", 3))
	require.True(f, l.s.Bury(l.now, &dead, []byte("why"), &l.fx))
	require.NoError(f, l.s.SetPause(l.now, []byte("q"), PauseIn, true, &l.fx))
	l.s.NotePurge([]byte("q"), Purgeable, l.now, &l.fx)
	l.s.Flush(l.now, 0, 65535, &l.fx)
	l.s.SetClock(Clock{Ahead: 5, Up: 7}, &l.fx)
	l.saveRecords()
	for _, rec := range l.segments[0] {
		f.Add(rec)
	}
	f.Add(append(appendNote(nil, 700, 200), "something new"...))
	f.Fuzz(func(t *testing.T, rec []byte) {
		r, err := ParseRecord(rec)
		if err != nil {
			require.ErrorIs(t, err, ErrCorrupt)
			require.Error(t, NewShard(t0, Limits{Nodes: &listIndex{{1}}}).Replay(rec, 1))
			return
		}
		require.Contains(t, []string{
			KindPut, KindState, KindDel, KindQueue, KindFlush, KindClock, KindSetting, KindList, KindExpiry, KindToken,
			KindKey, KindSchedule, KindFinished, KindRules, KindNote,
		}, r.Kind)
		if r.Job != nil {
			require.Equal(t, r.ID, r.Job.ID)
			require.NotEmpty(t, r.Job.State.String())
		}
	})
}
