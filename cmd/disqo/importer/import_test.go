package importer

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestMoveRefusesMistakes(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "--beanstalk-port", "any")
	tubes := s.Broker.BeanstalkAddr().String()
	from := "beanstalk://" + tubes
	for line, want := range map[string]string{
		"":                         "name one source",
		from + " " + from:          "name one source",
		"x.aof":                    "use disqo import-disque",
		from + " --state dead":     "--state is only for backups",
		from + " --force":          "--force is only for Redis and backups",
		"valkey://" + tubes + "/x": "only the number of a database",
		tubes:                      "must be beanstalk://host[:port]",
		"beanstalk://":             "must be beanstalk://host[:port]",
		from + "/mail":             "all tubes are moved",
		"beanstalk://a:b@" + tubes: "has no password",
		"beanstalk://" + s.Addr:    "is it beanstalkd?",
		from + " --to " + tubes:    "--to takes Disqo's RESP port",
		from:                       "the source is the broker itself",
	} {
		code, _, errOut := call(strings.Fields("import --to " + s.Addr + " " + line)...)
		require.Equal(t, importFailed, code, line)
		require.Contains(t, errOut, want, line)
	}
}
