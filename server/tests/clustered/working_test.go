package clustered

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A consumer whose node has stopped renews its lease at a node that holds no copy of the job.
func TestWorkingAtNodeWithoutCopy(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 4)
		id := s.c[0].Job("mail", "b", "REPLICATE", "2", "RETRY", "60")
		delivery := servertest.Decode(t, s.c[0].Do("GETJOB", "WITHTOKEN", "FROM", "mail")).([]any)[0].([]any)
		token := delivery[len(delivery)-1].(int64)
		stranger := slices.IndexFunc(s.c, func(c *servertest.Client) bool { return c.Fields("SHOW", id, "LOCAL") == nil })
		c := s.c[stranger]
		named := func(token int64) string { return id + ":" + strconv.FormatInt(token, 10) }
		require.Equal(t, ":60\r\n", c.Do("WORKING", id))
		require.Equal(t, ":60\r\n", c.Do("WORKING", named(token)))
		require.Equal(t, ":0\r\n", c.Do("WORKING", named(token-1)))

		for user, reply := range map[string]string{"mail": `^:60`, "other": `^-NOPERM`} {
			require.Equal(t, "+OK\r\n", c.Do("ACL", "SETUSER", user, "on", ">pw", "~"+user, "+@consume"))
			limited := s.nodes[stranger].Dial(t)
			require.Equal(t, "+OK\r\n", limited.Do("AUTH", user, "pw"))
			require.Regexp(t, reply, limited.Do("WORKING", id))
		}

		stopped := servertest.Decode(t, s.c[0].Do("CLUSTER", "MYID")).(string)
		s.nodes[0].Stop(t)
		s.eventually("a holder renews the lease", func() bool { return c.Do("WORKING", named(token)) == ":60\r\n" })
		require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
		require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "FORGET", stopped)) // until then, it may return with the job
		s.eventually("the job is unknown", func() bool { return strings.HasPrefix(c.Do("WORKING", id), "-NOJOB") })
	})
}
