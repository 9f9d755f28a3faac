package session_test

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/replication/forward"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// forwardTo opens a stream to the node of c, as a follower does. The result sends messages, and returns the answers.
func forwardTo(t *testing.T, c atLeader) func(messages ...string) []string {
	var frames [][]byte
	var forwarded *session.Forwarded
	options := forward.Options{
		Post: func(_ nodeset.Node, head, data []byte) bool {
			frames = append(frames, slices.Concat(head, data))
			return true
		},
		HasRoom: func(nodeset.Node, int) bool { return true },
		Now:     c.Node.Clock.Now,
		Accept: func(stream *forward.Stream) func() {
			forwarded = session.NewForwarded(c.Broker, c.Commands, stream, func() {})
			t.Cleanup(forwarded.Close)
			return func() {}
		},
	}
	deliver := func(to *forward.Mux) {
		sent := frames
		frames = nil
		for _, frame := range sent {
			require.NoError(t, to.Receive(1, frame))
		}
	}
	leader := forward.New(options)
	follower := forward.New(options)
	follower.SetTarget(1)
	stream := follower.Open(func() {})
	return func(messages ...string) (answers []string) {
		for _, m := range messages {
			stream.End(append(stream.Begin(), m...))
		}
		stream.Flush()
		deliver(leader)
		for range 3 { // the leader gathers a list, and then waits for copies
			forwarded.Work()
			c.cluster.Run(time.Second)
		}
		require.NoError(t, forwarded.WaitLogged())
		forwarded.Answer()
		deliver(follower)
		for m, _ := stream.Next(); m != nil; m, _ = stream.Next() {
			answers = append(answers, string(m))
		}
		return answers
	}
}

func inRESP(line string) string {
	args := words(line)
	return string(resp.AppendArgs(nil, string(args[0]), args[1:]))
}

// Released followers send these messages, and read these answers. Package message names the fields.
func TestPinnedForwarding(t *testing.T) {
	t.Parallel()
	c := newSessionAtLeader(t)
	setup := func(term int64) string {
		return "S" + string(binary.AppendUvarint(nil, uint64(term))) + "\x03\x02\x02~*" + "\x04node\x04addr\x04name\x05\x06" + "\x07\x01\x01"
	}
	const (
		command = "C\x00\x05\x06\x00"
		mark    = "M\x01\x02\x04\xaa\xbb\xcc\xdd\x00"
		replies = "R\x00\x00"
	)
	send := forwardTo(t, c)
	require.Equal(t, []string{replies + ":1\r\n"}, send(setup(c.Node.Leader.Term()), mark, command+inRESP("rpush list a")))
	c.do("SELECT 2")
	require.Contains(t, c.do("QPEEK list 1"), "D-aabbccdd-", "the job has the ID that the mark asks for")
	require.Equal(t, []string{replies + "*1\r\n:1\r\n"}, send("X\x00\x00\x01"+inRESP("llen list")))
	require.Equal(t, []string{replies + "_\r\n"}, send("X\x00\x01\x04list\x01\x02\x03\x01"+inRESP("llen list")), "the watched version is outdated")

	popped := send(command + inRESP("lpop list"))[0]
	const head = "R\x00\x01\x18" // one delivery, and the length of its ID
	require.Equal(t, head, popped[:len(head)])
	rest := popped[len(head)+24:]
	lease, size := binary.Uvarint([]byte(rest))
	require.Greater(t, unit.Millis(lease), c.Node.Clock.Now())
	require.Equal(t, "\x01\x01\x0f\x16\x00$1\r\na\r\n", rest[size:])

	require.Equal(t, []string{"B"}, send(command+inRESP("blpop list 0")))
	require.Equal(t, []string{"E"}, forwardTo(t, c)(setup(1)), "an earlier term")
}

// Released nodes send these requests in ASK, and read these answers.
func TestPinnedFanOut(t *testing.T) {
	t.Parallel()
	c := newSession(t)
	c.do("PAUSE q in")
	c.do("RPUSH list a")
	for request, answer := range map[string]string{
		"pause-state q":     "*1\r\n$1\r\n\x01\r\n",
		"count-keys 0":      "$3\r\n\x00\x01\x00\r\n",
		"offer-jobs \x01 q": "$3\r\n\x00\x00\x00\r\n",
	} {
		got := session.AnswerFanOut(c.Broker, c.Commands, &broker.Client{}, []byte("\x02\x00\x02~*"+inRESP(request)))
		require.Equal(t, answer, string(got), request)
	}
}
