package forward

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// side is a node with a link to another one, whose number is 1.
type side struct {
	*Mux
	frames   [][]byte // on their way
	full     bool
	now      unit.Millis
	wakes    int // of the accepted streams
	accepted []*Stream
}

func newSide() *side {
	s := &side{}
	s.Mux = New(Options{
		Post: func(_ nodeset.Node, head, data []byte) bool {
			s.frames = append(s.frames, slices.Concat(head, data))
			return true
		},
		HasRoom: func(nodeset.Node, int) bool { return !s.full },
		Accept: func(stream *Stream) func() {
			s.accepted = append(s.accepted, stream)
			return func() { s.wakes++ }
		},
		Now: func() unit.Millis { return s.now },
	})
	return s
}

func newPair() (follower, leader *side) {
	follower = newSide()
	leader = newSide()
	follower.SetTarget(1)
	return follower, leader
}

// exchange delivers frames until none is on its way.
func exchange(t testing.TB, a, b *side) {
	for ; len(a.frames)+len(b.frames) > 0; a, b = b, a {
		frames := a.frames
		a.frames = nil
		for _, f := range frames {
			require.NoError(t, b.Receive(1, f))
		}
	}
}

func send(s *Stream, msg []byte) {
	s.End(append(s.Begin(), msg...))
	s.Flush()
}

func requireNext(t *testing.T, s *Stream, want string, state State) {
	t.Helper()
	msg, got := s.Next()
	require.Equal(t, want, string(msg))
	require.Equal(t, state, got)
}

func TestMessagesOfAnySizeArriveInOrder(t *testing.T) {
	t.Parallel()
	follower, leader := newPair()
	rnd := rand.New(rand.NewPCG(1, 2))
	s := follower.Open(func() {})
	var sent, got [][]byte
	for len(got) < 300 {
		if len(sent) < 300 && rnd.IntN(2) == 0 {
			sent = append(sent, bytes.Repeat([]byte{byte(len(sent))}, 1+rnd.IntN(1<<rnd.IntN(21))))
			send(s, sent[len(sent)-1])
		}
		follower.full = rnd.IntN(4) == 0
		if !follower.full {
			follower.Resume()
		}
		exchange(t, follower, leader)
		if len(leader.accepted) == 0 {
			continue
		}
		if msg, _ := leader.accepted[0].Next(); msg != nil {
			send(leader.accepted[0], msg)
		}
		if msg, _ := s.Next(); msg != nil {
			got = append(got, slices.Clone(msg))
		}
	}
	require.True(t, slices.EqualFunc(sent, got, bytes.Equal))
}

func TestStreamThatIsNotReadHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	follower, leader := newPair()
	slow := follower.Open(func() {})
	quick := follower.Open(func() {})
	send(slow, []byte("much"))
	send(quick, []byte("little"))
	exchange(t, follower, leader)
	send(leader.accepted[0], make([]byte, 10*Window))
	send(leader.accepted[1], []byte("reply"))
	exchange(t, follower, leader)
	requireNext(t, quick, "reply", Open)
	require.Less(t, slow.Memory(), 2*Window)
	require.Equal(t, 9*Window+lengthSize, leader.accepted[0].Backlog())
}

func TestLostFrameBreaksTheStream(t *testing.T) {
	t.Parallel()
	for _, after := range []func(*side, *Stream){
		func(_ *side, s *Stream) { send(s, []byte("third")) },
		func(follower *side, _ *Stream) { follower.Probe(1) },
	} {
		follower, leader := newPair()
		s := follower.Open(func() {})
		send(s, []byte("first"))
		exchange(t, follower, leader)
		send(s, []byte("second"))
		follower.frames = nil
		after(follower, s)
		exchange(t, follower, leader)
		requireNext(t, leader.accepted[0], "first", Open)
		requireNext(t, leader.accepted[0], "", Broken)
		requireNext(t, s, "", Broken)
		require.Zero(t, leader.Accepted())
	}
}

func TestStreamToAnEarlierTargetOnlyReceives(t *testing.T) {
	t.Parallel()
	follower, leader := newPair()
	s := follower.Open(func() {})
	unused := follower.Open(func() {})
	send(s, []byte("before"))
	follower.SetTarget(0)
	send(s, []byte("after"))
	require.Less(t, s.Sent(), s.Written())
	require.Nil(t, follower.Open(func() {}))
	requireNext(t, unused, "", Broken)
	exchange(t, follower, leader)
	acceptor := leader.accepted[0]
	requireNext(t, acceptor, "before", Open)
	requireNext(t, acceptor, "", Open)
	send(acceptor, []byte("reply"))
	exchange(t, follower, leader)
	requireNext(t, s, "reply", Open)

	s.Signal([]byte("stop"))
	s.Close([]byte("bye"))
	exchange(t, follower, leader)
	state, signal, last := acceptor.Poll()
	require.Equal(t, []any{Closed, "stop", "bye"}, []any{state, string(signal), string(last)})
}

// A follower may lose its leader for a moment, without a new term. Then nothing else ends its streams.
func TestStreamGoesOnWhenItsTargetReturns(t *testing.T) {
	t.Parallel()
	follower, leader := newPair()
	s := follower.Open(func() {})
	send(s, []byte("before"))
	follower.SetTarget(0)
	send(s, []byte("after"))
	follower.SetTarget(1)
	exchange(t, follower, leader)
	requireNext(t, leader.accepted[0], "before", Open)
	requireNext(t, leader.accepted[0], "after", Open)
}

// No frame makes a Mux panic, or hold more than a window for a stream.
func FuzzReceive(f *testing.F) {
	follower := newSide()
	follower.SetTarget(1)
	s := follower.Open(func() {})
	send(s, []byte("first"))
	send(s, []byte("second"))
	f.Add(follower.frames[0], follower.frames[1])
	f.Fuzz(func(t *testing.T, first, second []byte) {
		leader := newSide()
		for _, frame := range [][]byte{first, second} {
			_ = leader.Receive(1, frame)
			for _, s := range leader.accepted {
				require.LessOrEqual(t, len(s.in), Window)
				msg, _ := s.Next()
				send(s, msg)
			}
		}
	})
}

// The parts are sent in their place, and the receiver may keep a large message.
func TestMessageWithParts(t *testing.T) {
	t.Parallel()
	follower, leader := newPair()
	s := follower.Open(func() {})
	parts := [][]byte{bytes.Repeat([]byte("a"), Window/3), nil, bytes.Repeat([]byte("b"), 20*Window+1), []byte("c")}
	large := "head" + string(slices.Concat(parts...))
	s.End(append(s.Begin(), "before"...))
	s.EndWithParts(append(s.Begin(), "head"...), parts)
	after := bytes.Repeat([]byte("d"), 2*Window)
	send(s, after)
	require.Less(t, s.Memory(), 2*Window)

	var got [][]byte
	for round := 0; len(got) < 3; round++ {
		require.Less(t, round, 100, "the stream stalls")
		exchange(t, follower, leader)
		msg, _ := leader.accepted[0].Next()
		if len(msg) > Window {
			got = append(got, msg)
		} else if msg != nil {
			got = append(got, slices.Clone(msg))
		}
	}
	require.True(t, slices.EqualFunc([][]byte{[]byte("before"), []byte(large), after}, got, bytes.Equal))
	require.Equal(t, s.Written(), s.Sent())
	require.Zero(t, s.Backlog())
}
