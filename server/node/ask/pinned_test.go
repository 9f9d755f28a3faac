package ask_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/ask"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/store/wire"
)

// Released nodes send this request, and read these answers.
func TestPinnedMessages(t *testing.T) {
	t.Parallel()
	const number = "\x07\x00\x00\x00\x00\x00\x00\x00"
	c := nodetest.NewCluster(t, 2)
	c.Run(time.Second)
	answers := c.Nodes[0].Record(wire.KindAsk)
	for _, answer := range [][]byte{[]byte("answer"), nil} {
		c.Nodes[1].Asker.OnQuestion(func(q *ask.Question) bool {
			q.Answer(func(request []byte) []byte {
				require.Equal(t, "request", string(request))
				return answer
			})
			return true
		})
		c.Nodes[1].Receive(c.Nodes[0].Self.NodeID(), 1, byte(wire.KindAsk), []byte("\x01"+number+"request"))
	}
	c.Run(time.Second)
	require.Equal(t, []string{"\x02" + number + "answer", "\x03" + number}, *answers)
}
