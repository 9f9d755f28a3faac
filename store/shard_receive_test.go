package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// shardWithAllStates returns a shard with jobs in all states, and their ids.
func shardWithAllStates(t testing.TB) (*testShard, []jobid.ID) {
	index := &nodeset.List{{0x10}, {0x35, 19: 1}, {0x5a, 19: 2}, {0x7f, 19: 3}}
	r := &testShard{t: t, s: NewShard(t0, Limits{Nodes: index, Seed: 5}), now: t0, rnd: rand.New(rand.NewPCG(1, 1))}
	r.s.SetView(&View{Known: nodeset.Of(1, 2, 3), Reachable: nodeset.Of(1, 2, 3), Linked: nodeset.Of(1, 2, 3)})
	r.s.Attach(1, 1)
	var ids []jobid.ID
	add := func(retry uint32, repl, sync uint16, external bool, delay uint32) jobid.ID {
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
	say := func(from uint16, m wire.Message) { _ = r.s.Receive(r.now, from, wire.Wrap(m), &r.fx) }
	add(300, 1, 1, false, 0)
	add(300, 1, 1, false, 0)
	r.fetch("q", 2) // leased, without other holders
	shared := add(300, 2, 2, false, 0)
	say(1, &wire.GotJob{ID: shared})
	say(2, &wire.GotJob{ID: shared})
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
	say(1, &wire.NeedJobs{Queue: []byte("q"), Count: 1}) // given away, at most once
	add(300, 1, 1, false, 0)
	say(2, &wire.NeedJobs{Queue: []byte("q"), Count: 1}) // given away
	for _, retry := range []uint32{0, 300} {
		job := wire.Job{Queue: "q", Body: []byte("x"), Repl: 2, Retry: retry, Created: 1, TTLLeft: 1e6}
		held, given := r.id("q", retry == 0), r.id("q", retry == 0)
		say(3, &wire.ReplJob{Copy: wire.Copy{ID: held, Holders: nodeset.Of(0, 3), Job: job}})
		say(3, &wire.YourJob{Copy: wire.Copy{ID: given, Holders: nodeset.Of(0, 3), Job: job}, Handover: 1})
		ids = append(ids, held, given)
	}
	orphan := r.id("q", false)
	r.s.Ack(r.now, &orphan, &r.fx)
	ids = append(ids, orphan, r.id("q", false), r.id("q", true))
	for _, job := range [...]struct {
		retry      uint32
		repl, sync uint16
	}{{300, 1, 1}, {300, 3, 1}, {0, 1, 1}} {
		dead := add(job.retry, job.repl, job.sync, false, 0)
		require.True(t, r.s.Bury(r.now, &dead, Blame{Reason: []byte("why")}, &r.fx))
		revived := add(job.retry, job.repl, job.sync, false, 0)
		require.True(t, r.s.Bury(r.now, &revived, Blame{}, &r.fx))
		require.True(t, r.s.KickJob(r.now, &revived, &r.fx))
		held := add(job.retry, job.repl, job.sync, false, 0)
		require.True(t, r.s.Promote(&held, 5, &r.fx))
		if job.retry > 0 {
			require.Equal(t, []string{"body"}, r.fetch("q", 1))
			require.True(t, r.s.Nack(r.now, &held, &Refusal{Delay: 900}, &r.fx))
		}
	}
	add(300, 1, 1, false, 0)
	add(0, 1, 1, false, 0)
	add(300, 3, 1, false, 0)
	r.s.setKey(&shared, unique.Name{Queue: "q", Text: "key"}, t0, 0, &r.fx)
	claim := r.spec("q", "x")
	claim.Unique = []byte("other")
	require.NoError(t, errorOf(r.s.Add(r.now, claim, &r.fx)))
	ids = append(ids, claim.ID)
	r.check()
	return r, ids
}

// messagesAbout returns messages of each type about a job. attributes may be nil. With on, their options are set.
func messagesAbout(id jobid.ID, attributes *wire.Attributes, on bool) []wire.Message {
	queue, holders := []byte("q"), nodeset.Of(0, 1, 3)
	job := wire.Job{Queue: "q", Body: []byte("body"), Repl: 2, Retry: 300, Created: 1, TTLLeft: 5000, DelayLeft: 9}
	if id.AtMostOnce() {
		job.Retry = 0
	}
	replica := wire.Copy{ID: id, Job: job, Holders: holders, Attributes: attributes}
	if on {
		replica.Key, replica.KeyLeft = "key", 5
	}
	location := wire.Location{ID: id, Node: 1, Left: 500, Attributes: attributes}
	update := wire.Update{ID: id, Holders: holders, Attributes: attributes}
	list := []wire.Message{
		&wire.ReplJob{Copy: replica}, &wire.YourJob{Copy: replica, Handover: 1, Unasked: on}, &wire.Queued{Location: location, ByClient: on},
		&wire.Leased{Location: location, Holders: holders, BackingOff: on}, &wire.Leased{Location: location, Holders: holders, ByClient: true},
		&wire.WillQueue{ID: id, Attributes: attributes, Locate: on}, &wire.Enqueue{ID: id, DelayLeft: 500, Attributes: attributes},
		&update, &wire.GotUpdate{Update: update, Known: on},
	}
	if attributes != nil {
		return list
	}
	return append(list,
		&wire.GotJob{ID: id, Handover: 1}, &wire.Refused{ID: id, Handover: 1, HoldsCopy: on}, &wire.Holders{ID: id, Holders: holders},
		&wire.CheckCopy{ID: id}, &wire.DoubtCopies{ID: id, Nodes: holders}, &wire.Dropped{ID: id, Holders: holders, Asked: on},
		&wire.Surplus{ID: id, Holders: holders}, &wire.Absent{ID: id, Holders: holders},
		&wire.SetAck{ID: id, Holders: holders, FreeKey: on}, &wire.OrphanAck{ID: id, Keep: on}, &wire.GotAck{ID: id, Known: on},
		&wire.DelJob{ID: id, FreeKey: on}, &wire.Watch{ID: id}, &wire.Ended{ID: id, Outcome: wire.Gone},
		&wire.Claim{ID: id, Round: 1, Queue: queue, Key: "key"}, &wire.Claimed{ID: id, Round: 1, Busy: on},
		&wire.NeedJobs{Queue: queue, Count: 3, Polls: on}, &wire.Pause{Queue: queue, State: 3, At: 500},
		&wire.Schedule{Name: queue, Text: "text", At: 500},
	)
}

func TestMessages(t *testing.T) { sendAllMessages(t, stride) }

// sendAllMessages sends each type of message about jobs in all states: without attributes, and with those of four
// generations. It tries one in so many of these cases.
func sendAllMessages(t *testing.T, oneIn int) {
	t.Parallel()
	r, ids := shardWithAllStates(t)
	for which, id := range ids {
		list := slices.Concat(messagesAbout(id, nil, false), messagesAbout(id, nil, true))
		for generation := range uint32(4) {
			a := &wire.Attributes{Priority: 3 + generation%2, MaxTries: 2, Tries: 1, PriorityChanges: 1, Generation: generation, Reason: []byte("r")}
			list = append(list, messagesAbout(id, a, true)...)
		}
		for i, m := range list {
			if (i+which)%oneIn != 0 {
				continue
			}
			data, kind := wire.Append(nil, m, sender{&r.s.jobTable})
			t.Run(fmt.Sprintf("%v %d, job %d", kind, i, which), func(t *testing.T) { checkReceive(t, uint8(kind), uint8(i), uint8(which), 0, data) })
		}
	}
}

// FuzzMessage sends messages that no node would send.
func FuzzMessage(f *testing.F) {
	r, ids := shardWithAllStates(f)
	for i, m := range slices.Concat(messagesAbout(ids[0], nil, false), messagesAbout(ids[0], &wire.Attributes{Reason: []byte("r")}, true)) {
		data, kind := wire.Append(nil, m, sender{&r.s.jobTable})
		f.Add(uint8(kind), uint8(i), uint8(i%len(ids)), uint16(0), data)
	}
	f.Fuzz(checkReceive)
}

// checkReceive sends a message to a shard. Whatever the message says, the shard must not panic or break its invariants,
// and its AOF must be readable.
func checkReceive(t *testing.T, kind, from, which uint8, wait uint16, data []byte) {
	r, ids := shardWithAllStates(t)
	data = slices.Clone(data)
	if n := int(which); n < len(ids) && len(data) >= 3+len(jobid.ID{}) {
		copy(data[3:], ids[n][:]) // about a job that the shard knows
	}
	index := r.s.limits.Nodes
	e, err := wire.Decode(wire.Kind(kind), data, index)
	if err != nil {
		require.ErrorIs(t, err, wire.ErrCorrupt)
		return
	}
	for range 2 {
		_ = r.s.Receive(r.now, 1+uint16(from%3), e, &r.fx)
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

// An id of zeros stands for no job. So encoded jobs with that id are refused.
func TestZeroID(t *testing.T) {
	t.Parallel()
	job := &Job{Queue: "", State: Active, Repl: 1, Created: 1, Expires: t0}
	_, err := record.Parse(putOf(job))
	require.ErrorIs(t, err, wire.ErrCorrupt)
}
