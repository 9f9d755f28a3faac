//go:build integration && unix

package importer

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestRepeatAfterARefusalKeepsTheOrder(t *testing.T) {
	t.Parallel()
	bodies := []string{"1", strings.Repeat("2", 500), "3", "4"}
	tubes := startBeanstalkd(t)
	relay, redis := startRedis(t)
	redis.Do("FLUSHALL")
	for _, body := range bodies {
		tubes.put("q", 1024, 0, body)
		redis.Do("LPUSH", "q\x06\x163", body)
	}
	for _, from := range []string{"beanstalk://" + tubes.addr, "redis://" + relay.listen(t)} {
		to := servertest.Start(t)
		c := to.Dial(t)
		c.Do("QSET", "q", "MAXBYTES", "100")
		importKeys(t, importStopped, from, to.Addr)
		c.Do("QUNSET", "q")
		importKeys(t, importDone, from, to.Addr)
		require.Equal(t, ":4\r\n", c.Do("QLEN", "q"), from)
		require.Equal(t, bodies, takeBodies(t, c, "q", len(bodies)), from)
	}
}
