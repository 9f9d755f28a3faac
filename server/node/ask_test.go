package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/wire"
)

// Only a node that should answer and does not makes Ask wait.
func TestAskNamesNodesThatAnswer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 5)
		c.run(time.Second)
		asker, answers, refuses, dead, frozen := c.nodes[0], c.nodes[1], c.nodes[2], c.nodes[3], c.nodes[4]
		answers.asking.onQuestion = func(q *Question) bool {
			q.Answer(func(request []byte) []byte { return append(request, '!') })
			return true
		}
		frozen.asking.onQuestion = func(*Question) bool { return true }
		dead.stopped = true
		ask := func(nodes ...*testNode) (took time.Duration) {
			requests, began := map[string][]byte{}, time.Now()
			for _, m := range nodes {
				requests[m.ID()] = []byte("hello")
			}
			got := asker.Ask(requests, func() { c.run(100 * time.Millisecond) })
			require.Equal(t, map[string][]byte{answers.ID(): []byte("hello!")}, got)
			require.Empty(t, asker.asking.waiting)
			return time.Since(began)
		}
		require.Zero(t, ask(answers, refuses, dead))
		require.InDelta(t, AskWait, ask(answers, frozen), float64(askRecheck))
	})
}

func TestAskThatIsCutShortIsDropped(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	for _, payload := range []string{"", "\x01short", "\x09 unknown op", "\x02 an answer that nobody awaits"} {
		c.nodes[0].receive(nodeID(c.nodes[1].ID()), 1, byte(wire.KindAsk), []byte(payload))
	}
	invalid, _ := c.nodes[0].BadMessages()
	require.EqualValues(t, 3, invalid)
}
