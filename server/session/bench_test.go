package session_test

import (
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/session/output"
)

// newSteadySession returns a session whose commands always take the same instructions, because the node's timers sleep for good.
// While their goroutine waits for a processor, each change would ring its alarm again, or take the slow path of a lock.
func newSteadySession(b *testing.B, directives ...string) *client {
	s := newSessionWithoutTimers(b, append([]string{"--appendonly", "no"}, directives...)...)
	s.do("PAUSE other in") // with a queue, RunDue plans the next upkeep, as in a busy broker
	require.Equal(b, clock.UpkeepEvery, s.Node.RunDue())
	return s
}

// newJobCycle returns a session, and functions that add, get and acknowledge a job of 128 bytes.
func newJobCycle(on *client, queue string) (s *client, add, get, ack func()) {
	s = on.another()
	adds := words("ADDJOB " + queue + " body 0")
	gets := words("GETJOB NOHANG FROM " + queue)
	acks := words("ACKJOB id")
	adds[2] = make([]byte, 128)
	run := func(args [][]byte) {
		s.Execute(args)
		s.Out.Sent(len(s.Reply.B), output.BusyBytes)
	}
	add = func() { run(adds) }
	get = func() {
		run(gets)
		acks[1] = s.Out.Deliveries()[0].ID().AppendText(acks[1][:0])
		s.Out.Confirm(s.Out.SentBytes())
	}
	return s, add, get, func() { run(acks) }
}

// BenchmarkJobCycle adds, gets and acknowledges a job of 128 bytes in a session without a socket.
func BenchmarkJobCycle(b *testing.B) { benchmarkJobCycle(b, newSteadySession(b)) }

// BenchmarkTimedJobCycle does the same with an HTTP side, so that the session measures the time of each command.
func BenchmarkTimedJobCycle(b *testing.B) {
	s := newSteadySession(b)
	s.Commands.Timed = true
	benchmarkJobCycle(b, s)
}

// BenchmarkLoggedJobCycle does the same with an AOF.
func BenchmarkLoggedJobCycle(b *testing.B) {
	s := newSteadySession(b, "--appendonly", "yes")
	require.Contains(b, s.do("INFO persistence"), "aof_state:on")
	benchmarkJobCycle(b, s)
}

func benchmarkJobCycle(b *testing.B, on *client) {
	_, add, get, ack := newJobCycle(on, "queue")
	b.ReportAllocs()
	for b.Loop() {
		add()
		get()
		ack()
	}
}

// BenchmarkAddToBacklog adds jobs that nobody gets.
func BenchmarkAddToBacklog(b *testing.B) {
	_, add, _, _ := newJobCycle(newSteadySession(b), "queue")
	for b.Loop() {
		add()
	}
}

// BenchmarkListCycle pushes an element of 128 bytes and pops it.
func BenchmarkListCycle(b *testing.B) {
	s := newSteadySession(b).another()
	push := words("LPUSH list element")
	pop := words("RPOP list")
	push[2] = make([]byte, 128)
	b.ReportAllocs()
	for b.Loop() {
		for _, args := range [][][]byte{push, pop} {
			s.Execute(args)
			s.Out.Sent(len(s.Reply.B), output.BusyBytes)
			s.Out.Confirm(s.Out.SentBytes())
		}
	}
}

// BenchmarkSortedSetCycle adds a member of 128 bytes to a set of 10,000, and pops the one with the lowest score.
func BenchmarkSortedSetCycle(b *testing.B) {
	s := newSteadySession(b).another()
	add := words("ZADD set 0 member")
	pop := words("ZPOPMIN set")
	add[2] = nil
	add[3] = make([]byte, 128)
	run := func(args [][]byte) {
		s.Execute(args)
		s.Out.Sent(len(s.Reply.B), output.BusyBytes)
		s.Out.Confirm(s.Out.SentBytes())
	}
	var added int64
	addNext := func() {
		added++
		add[2] = strconv.AppendInt(add[2][:0], added+added*7919%10000, 10)
		add[3] = strconv.AppendInt(add[3][:0], added, 10)[:128]
		run(add)
	}
	for range 10000 {
		addNext()
	}
	b.ReportAllocs()
	for b.Loop() {
		addNext()
		run(pop)
	}
}

// BenchmarkParallelJobCycles does the same with one session for each processor (-cpu 1,2,4). The sessions have one
// queue each, or share one queue, which is one lock.
func BenchmarkParallelJobCycles(b *testing.B) {
	for _, shared := range []bool{false, true} {
		b.Run(map[bool]string{false: "queues", true: "queue"}[shared], func(b *testing.B) {
			on := newSteadySession(b)
			var sessions atomic.Int64
			b.RunParallel(func(pb *testing.PB) {
				queue := "queue"
				if number := sessions.Add(1); !shared {
					queue += strconv.FormatInt(number, 10)
				}
				_, add, get, ack := newJobCycle(on, queue)
				for pb.Next() {
					add()
					get()
					ack()
				}
			})
		})
	}
}

// Adding, getting and acknowledging a job allocates no memory, so there is nothing for the garbage collector.
func TestJobCycleAllocatesNothing(t *testing.T) {
	_, add, get, ack := newJobCycle(newSession(t), "queue")
	for range 5000 { // let the slabs grow first
		add()
	}
	for range 1000 {
		get()
		ack()
	}
	require.Zero(t, testing.AllocsPerRun(900, add), "ADDJOB")
	require.Zero(t, testing.AllocsPerRun(900, get), "GETJOB")
	require.Zero(t, testing.AllocsPerRun(900, func() { get(); ack() }), "GETJOB and ACKJOB")
	s, _, _, _ := newJobCycle(newSession(t), "queue")
	ping := words("PING")
	require.Zero(t, testing.AllocsPerRun(900, func() {
		s.Execute(ping)
		s.Out.Sent(len(s.Reply.B), output.BusyBytes)
	}), "PING")
}

func TestListCycleAllocatesNothing(t *testing.T) {
	s := newSession(t).another()
	commands := [][][]byte{words("LPUSH list a"), words("LPUSH list b"), words("RPOP list"), words("BRPOP list 0")}
	require.Zero(t, testing.AllocsPerRun(900, func() {
		for _, args := range commands {
			s.Execute(args)
			s.Out.Sent(len(s.Reply.B), output.BusyBytes)
			s.Out.Confirm(s.Out.SentBytes())
		}
	}))
}

// Large replies allocate no memory either. All connections share their buffers.
func TestLargeRepliesAllocateNothing(t *testing.T) {
	s, _, _, _ := newJobCycle(newSession(t), "queue")
	add := words("ADDJOB large body 0")
	get := words("GETJOB COUNT 16 FROM large")
	add[2] = make([]byte, 10<<10)
	// The mean must stay below one: with the race detector, a sync.Pool drops every fourth buffer by chance. The count
	// includes other goroutines and the garbage collector, so the best of several rounds counts.
	const rounds, runs = 10, 40
	for range 16 * rounds * (runs + 1) {
		s.Execute(add)
		s.Out.Sent(len(s.Reply.B), output.BusyBytes)
	}
	require.NoError(t, s.Node.Close()) // what its timers allocate would count too
	large := 0
	kept := 0
	var means [rounds]float64
	for i := range means {
		means[i] = testing.AllocsPerRun(runs, func() {
			s.Execute(get)
			large = len(s.Reply.B)
			s.Out.Sent(large, output.BusyBytes)
			s.Out.Confirm(s.Out.SentBytes())
			kept = cap(s.Reply.B)
		})
	}
	require.Contains(t, means, 0.0)
	require.Greater(t, large, 160<<10)
	require.Zero(t, kept)
}
