package store

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// shardWithAllStates returns a shard with jobs in all states, and their ids.
func shardWithAllStates(t testing.TB) (*testShard, []ID) {
	index := &listIndex{{0x10}, {0x35, 19: 1}, {0x5a, 19: 2}, {0x7f, 19: 3}}
	r := &testShard{t: t, s: NewShard(t0, Limits{Nodes: index, Seed: 5}), now: t0, rnd: rand.New(rand.NewPCG(1, 1))}
	r.s.SetView(&View{Known: SetOf(1, 2, 3), Reachable: SetOf(1, 2, 3), Linked: SetOf(1, 2, 3)})
	r.s.Attach(1, 1)
	var ids []ID
	add := func(retry uint32, repl, sync uint16, external bool, delay uint32) ID {
		spec := r.spec("q", "body")
		spec.Retry, spec.Repl, spec.Sync, spec.External, spec.Delay = retry, repl, sync, external, delay
		spec.ID = r.id("q", retry == 0)
		if repl > 1 || external {
			spec.Adder = adder{spec.ID}
		}
		require.NoError(t, errorOf(r.s.Add(r.now, spec, &r.fx)))
		ids = append(ids, spec.ID)
		return spec.ID
	}
	say := func(from uint16, m *Message) { _ = r.s.Receive(r.now, from, m, &r.fx) }
	add(300, 1, 1, false, 0)
	add(300, 1, 1, false, 0)
	r.fetch("q", 2) // leased, without other holders
	shared := add(300, 2, 2, false, 0)
	say(1, &Message{Kind: MsgGotJob, ID: shared})
	say(2, &Message{Kind: MsgGotJob, ID: shared})
	r.fetch("q", 1) // leased
	add(0, 1, 1, false, 0)
	r.fetch("q", 1)          // delivered, at most once
	add(300, 3, 3, false, 0) // its producer waits for copies
	add(0, 1, 1, true, 0)
	add(300, 2, 2, true, 9)
	add(0, 1, 1, false, 50)
	add(300, 3, 1, false, 50)
	acked := add(300, 2, 1, false, 0)
	r.s.Ack(r.now, &acked, &r.fx)
	add(0, 1, 1, false, 0)
	say(1, &Message{Kind: MsgNeedJobs, Queue: []byte("q"), Count: 1}) // given away, at most once
	add(300, 1, 1, false, 0)
	say(2, &Message{Kind: MsgNeedJobs, Queue: []byte("q"), Count: 1}) // given away
	for _, retry := range []uint32{0, 300} {
		job := &Job{ID: r.id("q", retry == 0), Queue: "q", Body: []byte("x"), Repl: 2, Retry: retry, Created: 1, Expires: 1e6}
		say(3, &Message{Kind: MsgReplJob, ID: job.ID, Holders: SetOf(0, 3), Job: job}) // a copy
		ids = append(ids, job.ID)
		job = &Job{ID: r.id("q", retry == 0), Queue: "q", Body: []byte("x"), Repl: 2, Retry: retry, Created: 1, Expires: 1e6}
		say(3, &Message{Kind: MsgYourJob, Turn: 1, ID: job.ID, Holders: SetOf(0, 3), Job: job}) // given to this node
		ids = append(ids, job.ID)
	}
	orphan := r.id("q", false)
	r.s.Ack(r.now, &orphan, &r.fx)
	ids = append(ids, orphan, r.id("q", false), r.id("q", true))
	for _, job := range [...]struct {
		retry      uint32
		repl, sync uint16
	}{{300, 1, 1}, {300, 3, 1}, {0, 1, 1}} {
		dead := add(job.retry, job.repl, job.sync, false, 0)
		require.True(t, r.s.Bury(r.now, &dead, []byte("why"), &r.fx))
		revived := add(job.retry, job.repl, job.sync, false, 0)
		require.True(t, r.s.Bury(r.now, &revived, nil, &r.fx))
		require.True(t, r.s.KickJob(r.now, &revived, &r.fx))
		held := add(job.retry, job.repl, job.sync, false, 0)
		require.True(t, r.s.Promote(r.now, &held, 5, &r.fx))
		if job.retry > 0 {
			require.Equal(t, []string{"body"}, r.fetch("q", 1))
			require.True(t, r.s.Nack(r.now, &held, &Refusal{Delay: 900}, &r.fx))
		}
	}
	add(300, 1, 1, false, 0)
	add(0, 1, 1, false, 0)
	add(300, 3, 1, false, 0)
	r.s.setKey(&shared, keyName{"q", "key"}, t0, 0, &r.fx)
	claim := r.spec("q", "x")
	claim.Unique = []byte("other")
	require.NoError(t, errorOf(r.s.Add(r.now, claim, &r.fx)))
	ids = append(ids, claim.ID)
	r.check()
	return r, ids
}

// encodedMessages returns messages of one kind about a job: the first without attributes, then one for each of the
// generations 0 to 3.
func encodedMessages(k Kind, id ID, index NodeIndex) (list [5][]byte) {
	job := &Job{ID: id, Queue: "q", Body: []byte("body"), Repl: 2, Retry: 300, Created: 1, Expires: t0 + 5000, NextQueue: t0 + 9}
	m := Message{Kind: k, ID: id, Who: 1, Left: 500, Holders: SetOf(0, 1, 3), Queue: []byte("q"), Count: 3, Turn: 1, Job: job}
	if k == MsgClaim {
		m.Key = "key"
	}
	list[0] = appendMessage(nil, t0, &m, index)
	m.Flags, m.Key, m.KeyLeft = FlagBackingOff|FlagKnown|FlagForced, "key", 5
	for generation := range uint32(4) {
		m.Attributes = &Attributes{Priority: 3 + generation%2, MaxTries: 2, Tries: 1, PriorityChanges: 1, Generation: generation, Reason: []byte("r")}
		list[1+generation] = appendMessage(nil, t0, &m, index)
	}
	return list
}

// TestMessages sends each kind of message about each job, from different nodes.
func TestMessages(t *testing.T) {
	r, ids := shardWithAllStates(t)
	for k := MsgReplJob; k < endOfKinds; k++ {
		for i, data := range encodedMessages(k, ids[0], r.s.limits.Nodes) {
			for which := range ids {
				t.Run(fmt.Sprintf("kind %d, job %d, %d", k, which, i), func(t *testing.T) {
					checkReceive(t, uint8(k-MsgReplJob), uint8(max(0, i-1)), uint8(which), 0, data)
				})
			}
		}
	}
}

// FuzzMessage sends messages that no node would send. The fuzzer begins each run with all seeds. So there are only two
// for each kind: without and with attributes.
func FuzzMessage(f *testing.F) {
	r, ids := shardWithAllStates(f)
	for k := MsgReplJob; k < endOfKinds; k++ {
		list := encodedMessages(k, ids[0], r.s.limits.Nodes)
		for i, data := range list[:2] {
			f.Add(uint8(k-MsgReplJob), uint8(i), uint8(k)%uint8(len(ids)), uint16(0), data)
		}
	}
	f.Fuzz(checkReceive)
}

// checkReceive sends a message to a shard. Whatever the message says, the shard must not panic or break its invariants,
// and its log must be readable. If the message can be decoded, it must stay the same when it is encoded again.
func checkReceive(t *testing.T, kind, from, which uint8, wait uint16, data []byte) {
	r, ids := shardWithAllStates(t)
	k, sender := MsgReplJob+Kind(kind%uint8(endOfKinds-MsgReplJob)), 1+uint16(from%3)
	data = append([]byte(nil), data...)
	if n := int(which); n < len(ids) && len(data) >= messageFix {
		copy(data[3:], ids[n][:]) // about a job that the shard knows
	}
	index := r.s.limits.Nodes
	m, err := DecodeMessage(k, data, index)
	if err != nil {
		require.ErrorIs(t, err, ErrCorrupt)
		require.Nil(t, m)
		return
	}
	again, err := DecodeMessage(k, appendMessage(nil, 0, m, index), index)
	require.NoError(t, err)
	parts := partsOf(k)
	require.Equal(t, m.ID, again.ID)
	require.Equal(t, m.Flags, again.Flags)
	require.Equal(t, m.Turn, again.Turn)
	if parts&partState != 0 {
		require.Equal(t, [2]int64{int64(m.Who), m.Left}, [2]int64{int64(again.Who), again.Left})
	}
	if parts&partNumber != 0 {
		require.Equal(t, m.Number, again.Number)
	}
	if parts&partHolders != 0 {
		require.Equal(t, m.Holders, again.Holders)
	}
	if parts&partQueue != 0 {
		require.Equal(t, m.Count, again.Count)
		require.Equal(t, string(m.Queue), string(again.Queue))
	}
	if parts&partJob != 0 {
		was := *m.Job
		was.Expires = max(1, was.Expires)
		require.Equal(t, was.ID, again.Job.ID)
		require.Equal(t, string(was.Body), string(again.Job.Body))
		require.Equal(t, [3]int64{was.Created, was.Expires, was.NextQueue}, [3]int64{again.Job.Created, again.Job.Expires, again.Job.NextQueue})
	}
	require.Equal(t, m.Attributes, again.Attributes)
	require.Equal(t, []any{m.Key, m.KeyLeft}, []any{again.Key, again.KeyLeft})
	for range 2 {
		_ = r.s.Receive(r.now, sender, m, &r.fx)
		r.checkAfterMessage(t)
	}
	for _, ms := range [...]int64{int64(wait), 700, 700, 60_000, 400_000, 2e6} {
		r.now += ms
		for rounds := 0; r.s.Tick(r.now, 50, &r.fx); rounds++ {
			require.Less(t, rounds, 10_000, "there is always a due timer")
		}
		r.checkAfterMessage(t)
	}
	for id := range ids {
		r.s.Ack(r.now, &ids[id], &r.fx)
	}
	r.checkAfterMessage(t)
	fresh := &testShard{t: t, s: NewShard(r.now, Limits{Nodes: index}), now: r.now}
	from0 := 0
	for _, end := range r.fx.Journal.Ends {
		require.NoError(t, fresh.s.Replay(r.fx.Journal.Buf[from0:end], 1), "the log can be read")
		from0 = end
	}
	var sum Settled
	for pos := int64(0); pos >= 0; {
		pos = fresh.s.Settle(fresh.now, pos, 7, Trust{Complete: true}, &fresh.fx, &sum)
	}
	fresh.check()
}

// checkAfterMessage checks the shard and empties its outbox.
func (r *testShard) checkAfterMessage(t testing.TB) {
	t.Helper()
	for r.s.Tick(r.now, 50, &r.fx) { // the message may have had a job whose TTL is over
	}
	r.fx.Outbox.Reset()
	r.check()
}

// An id of zeros stands for no job. So messages and encoded jobs with that id are refused.
func TestZeroID(t *testing.T) {
	t.Parallel()
	job := &Job{Queue: "", State: Active, Repl: 1, Created: 1, Expires: t0}
	_, err := decodeJob(AppendJob(nil, job))
	require.ErrorIs(t, err, ErrCorrupt)
	index := &listIndex{{1}, {2}}
	msg := appendMessage(nil, 0, &Message{Kind: MsgReplJob, Holders: SetOf(0, 1), Job: job}, index)
	_, err = DecodeMessage(MsgReplJob, msg, index)
	require.ErrorIs(t, err, ErrCorrupt)
}
