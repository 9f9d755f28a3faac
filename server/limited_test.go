package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// While the only holder is down, the acknowledgements of a limited user wait. Then only those of its own jobs count.
func TestLimitedAckWhileHolderIsDown(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		user := []string{"--user", "mailer", "on", ">pw", "~mail", "+@consume"}
		durable := []string{"--appendonly", "yes", "--appendfsync", "always"}
		holder := servertest.Start(t, durable...)
		other := servertest.Start(t, user...)
		servertest.JoinAt(t, holder.Addr, other.Addr)
		root := holder.Dial(t)
		c := other.Dial(t)
		own := root.Job("mail", "x", "REPLICATE", "1")
		foreign := root.Job("billing", "x", "REPLICATE", "1")
		holder.Kill(t)
		require.Equal(t, ok, c.Do("AUTH", "mailer", "pw"))
		require.Equal(t, ":0\r\n", c.Do("ACKJOB", foreign, own))

		root = holder.Restart(t).Dial(t)
		operator := other.Dial(t)
		eventually(t, "the own job is acknowledged", func() bool { return root.Do("SHOW", own) == nullBulk })
		eventually(t, "the other one is refused", func() bool { return strings.Contains(operator.Do("ACL", "LOG"), foreign) })
		require.Equal(t, "queued", showFields(t, root, foreign)["state"])
	})
}

// In MULTI, rights are checked for the database that the command will use.
func TestRightsFollowSelectInMulti(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--user", "u", "on", ">pw", "~zero", "~db1:one", "+@all")
	for _, row := range []struct {
		before, selects, queue string
		allowed                bool
	}{
		{"0", "1", "one", true}, {"0", "1", "zero", false}, {"1", "0", "zero", true}, {"1", "0", "one", false}, {"0", "1 2", "one", false},
		{"1", "", "one", true}, {"1", "9999 x", "one", true}, {"0", "1 -1", "zero", false},
	} {
		c := srv.Dial(t)
		require.Equal(t, ok+ok+ok, c.Do("AUTH", "u", "pw")+c.Do("SELECT", row.before)+c.Do("MULTI"))
		for db := range strings.FieldsSeq(row.selects) {
			require.Equal(t, queued, c.Do("SELECT", db))
		}
		if !row.allowed {
			require.Contains(t, c.Do("RPUSH", row.queue, "x"), "-NOPERM", row)
			require.Contains(t, c.Do("EXEC"), "-EXECABORT", row)
			require.Equal(t, ":0\r\n", c.Do("LLEN", map[string]string{"0": "zero", "1": "one"}[row.before]), "the database is the same as before")
			continue
		}
		require.Equal(t, queued+queued, c.Do("RPUSH", row.queue, "x")+c.Do("LPOP", row.queue), row)
		require.True(t, strings.HasSuffix(c.Do("EXEC"), ":1\r\n"+bulk("x")), row)
	}
}
