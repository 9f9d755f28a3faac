package server_test

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/broker/audit"
	"github.com/disqo/disqo/server/tests/servertest"
)

// secret is each body, element, member, result and password in these tests.
const secret = "swordfish"

// auditedCommands has a use of each command with an audit rule, on the data of addSecrets. It must have the secret wherever it takes one.
var auditedCommands = map[string]string{
	"acl":              "SETUSER bob on >swordfish",
	"client":           "KILL ID 999999",
	"cluster":          "LEAVING no",
	"config":           "SET sentinel-pass swordfish",
	"debug":            "FLUSHALL",
	"del":              "list set",
	"deljob":           "$dead $done",
	"expire":           "list 0",
	"expireat":         "list 1",
	"export":           "JOBS 0",
	"flushall":         "",
	"flushdb":          "",
	"import":           "RECORDS $record",
	"kick":             "q",
	"lrem":             "list 0 swordfish",
	"ltrim":            "list 1 0",
	"pause":            "q out",
	"pexpire":          "list 0",
	"pexpireat":        "list 1",
	"qpurge":           "q",
	"qset":             "q KEEP 5",
	"qunset":           "q",
	"rename":           "list other",
	"schedule":         "other @yearly q swordfish 0",
	"shutdown":         "NEVER",
	"tube-kick":        "1",
	"tube-pause-tube":  "default 1",
	"unlink":           "list set",
	"unschedule":       "plan",
	"zremrangebyrank":  "set 0 -1",
	"zremrangebyscore": "set 0 9",
}

// addSecrets stores the secret in all ways. The result fills in the variables of a command.
func addSecrets(t *testing.T, c *servertest.Client) *strings.Replacer {
	dead := c.Job("q", secret)
	done := c.Job("q", secret, "KEEP", "600")
	c.Job("default", secret, "DELAY", "600")
	runEach(t, c, "BURY "+dead, "ACKJOB "+done+" RESULT swordfish", "RPUSH list swordfish swordfish", "ZADD set 1 swordfish",
		"SCHEDULE plan @yearly q swordfish 0")
	return strings.NewReplacer("$dead", dead, "$done", done, "$record", sectionLines(t, c, "JOBS")[0])
}

// requireAuditedInSecret runs a request at the leader and at a follower. It must get a line, and no log may have the secret.
func requireAuditedInSecret(t *testing.T, name string, run func(*servertest.Server, *servertest.Client)) {
	nodes := servertest.Cluster(t, 2, "--http-port", "8080", "--beanstalk-port", "11300")
	for _, node := range nodes {
		run(node, node.Dial(t))
		time.Sleep(time.Second)
		require.Regexp(t, `msg=audit .* command="?`+name, node.Log.String())
	}
	for _, node := range nodes {
		require.NotContains(t, node.Log.String(), secret)
		require.NotContains(t, node.Log.String(), base64.StdEncoding.EncodeToString([]byte(secret)))
	}
}

func TestAuditLogHasNoSecrets(t *testing.T) {
	t.Parallel()
	for name := range audit.Commands() {
		args, ok := auditedCommands[name]
		require.True(t, ok, "add %s to auditedCommands", name)
		servertest.RunVirtual(t, name, func(t *testing.T) {
			requireAuditedInSecret(t, audit.RuleFor(name).Name, func(node *servertest.Server, c *servertest.Client) {
				command := func() string { return name + " " + addSecrets(t, c).Replace(args) }
				if strings.HasPrefix(name, "tube-") {
					servertest.Dial(t, node.Broker.BeanstalkAddr().String()).Send(strings.TrimPrefix(command(), "tube-") + "\r\n")
					return
				}
				c.Do(strings.Fields(command())...)
				servertest.Each(c, []string{"MULTI", "LINDEX list 0", command(), "ZRANGE set 0 -1", "EXEC"}, strings.Fields)
			})
		})
	}
}

func TestAuditLogHasNoMisplacedSecrets(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		requireAuditedInSecret(t, "QPURGE", func(_ *servertest.Server, c *servertest.Client) {
			servertest.Each(c, []string{"LREM list swordfish 0", "SCHEDULE plan @yearly q 0 swordfish", "IMPORT RECORDS swordfish", "QPURGE q"}, strings.Fields)
		})
	})
}

func TestAuditLogHasNoSecretsOfHTTP(t *testing.T) {
	t.Parallel()
	for name, r := range map[string]struct{ method, path, body string }{
		"SCHEDULE":   {"PUT", "/v1/schedules/web?when=@yearly&queue=q", secret},
		"UNSCHEDULE": {"DELETE", "/v1/schedules/plan", ""},
		"DELJOB":     {"POST", "/v1/jobs:delete", `{"ids":["$dead","$done"]}`},
		"QPURGE":     {"POST", "/v1/queues/q:purge", ""},
		"KICK":       {"POST", "/v1/queues/q:kick", ""},
		"PAUSE":      {"POST", "/v1/queues/other:pause", ""},
		"policy":     {"POST", "/p/q?policy=broadcast", ""},
	} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			requireAuditedInSecret(t, name, func(node *servertest.Server, c *servertest.Client) {
				body := strings.NewReader(addSecrets(t, c).Replace(r.body))
				request, err := http.NewRequestWithContext(t.Context(), r.method, "http://"+node.IP().String()+":8080"+r.path, body)
				require.NoError(t, err)
				response, err := servertest.HTTPClient(t).Do(request)
				require.NoError(t, err)
				require.NoError(t, response.Body.Close())
				require.Less(t, response.StatusCode, 300)
			})
		})
	}
}
