package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A leased job keeps its queue from becoming a sorted set, even if a consumer also has an element of that queue. It must not matter
// whether the same node owns both. Seed 1798784605503114 has found this.
func TestLeasedJobBesideALeasedElement(t *testing.T) {
	t.Parallel()
	s := quietCluster(t)
	for _, p := range s.procs {
		queue := p.node.Self.ID()
		id := p.askAndWait("ADDJOB "+queue+" job 0 REPLICATE 1", "GETJOB FROM "+queue)[0]
		p.askAndWait("RPUSH "+queue+" element", "GETJOB FROM "+queue)
		var reply string
		p.ask(func(text string) { reply = text }, "ZADD", queue, "1", "member")
		s.advance(s.now + newsTime)
		require.Contains(t, reply, "-WRONGTYPE", "node %d", p.num)

		p.askAndWait("ACKJOB " + id)
		require.Equal(t, []string{"1"}, p.askAndWait("ZADD "+queue+" 1 member"), "node %d", p.num)
	}
}
