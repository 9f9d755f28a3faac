package files

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestASavedExpiryCoversOnlyTheSavedJobs(t *testing.T) {
	from := servertest.Start(t).Dial(t)
	to := servertest.Start(t)
	from.Do("RPUSH", "begun", "a")
	_, err := restore(t, to.Addr, exported(t, from))
	require.NoError(t, err)
	for _, list := range []string{"begun", "new", "used"} {
		from.Do("RPUSH", list, "b", "c")
		from.Do("EXPIRE", list, "3600")
		from.Job(list, "later", "DELAY", "3600")
	}
	from.Do("ZADD", "set", "1", "a", "2", "b")
	from.Do("EXPIRE", "set", "3600")
	c := to.Dial(t)
	c.Do("RPUSH", "used", "newer")

	out, err := restore(t, to.Addr, exported(t, from))
	require.NoError(t, err)
	require.Contains(t, out, `the list has changed since the backup (in "used")`)
	require.Equal(t, ":-1\r\n", c.Do("TTL", "used"))
	for _, key := range []string{"begun", "new", "set"} {
		require.Positive(t, servertest.Decode(t, c.Do("TTL", key)), key)
	}
}
