package server_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestDeletedDeadJobsAreLoggedTogether(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		srv := servertest.Start(t)
		c := srv.Dial(t)
		c.Expect("OK", "QSET mail ONEXPIRE drop")
		for range 50 {
			c.Expect("1", "BURY "+c.Job("mail", "b", "TTL", "2"))
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(20 * time.Second)
		require.Equal(t, 2, strings.Count(srv.Log.String(), "dead jobs have reached the end of their time"))
		require.Equal(t, 50, c.InfoNumber("total_jobs_expired"))
	})
}

func TestRefusalNamesReservedKeys(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--maxmemory", "256kb").Dial(t)
	for i := 0; ; i++ {
		reply := c.Do("ADDJOB", "q", "b", "0", "UNIQUE", strconv.Itoa(i), "FOR", "3600")
		if strings.HasPrefix(reply, "-") {
			require.Contains(t, reply, "memory is reserved UNIQUE keys: ")
			return
		}
		c.Expect("1", "ACKJOB "+servertest.JobID(t, reply))
	}
}
