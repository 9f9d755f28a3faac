//go:build integration

package released

import (
	"strings"
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// replacingScript has what 0.6 added: replacing, finding and cancelling jobs, progress, and more searches.
const replacingScript = `
CLIENT SETNAME worker
CLIENT CAPA LEAVING
ADDJOB index old 0 UNIQUE page REPLACE DELAY 600 MAXDELAY 6000
JSCAN 0 STATE delayed SOONEST
ADDJOB index new 0 UNIQUE page REPLACE KEEP 600
ADDJOB index keyless 0 REPLACE
ADDJOB index once 0 UNIQUE page REPLACE RETRY 0
ADDJOB index kept 0 UNIQUE page MAXDELAY 5
JSCAN 0 QUEUE index UNIQUE page
JSCAN 0 QUEUE index UNIQUE nosuch CLUSTER
GETJOB NOHANG COUNT 5 WITHTOKEN FROM index
WORKING $id:$token PROGRESS 42%
WORKING $id:$token PROGRESS
SHOW $id FULL
ACKJOB $id RESULT indexed
DELJOB $id UNFINISHED
WAITJOB $id 1 WITHRESULT
ADDJOB hooks call 0
BURY $id REASON "HTTP 410 for ann@example.com"
JSCAN BUSYLOOP STATE dead SAMECAUSE "HTTP 410 for bob@example.com"
KICK hooks SAMECAUSE "HTTP 503 for ann@example.com"
KICK hooks SAMECAUSE "HTTP 410 for bob@example.com"
DELJOB $id UNFINISHED CLUSTER
EXPORT DOWN
`

// replacing records the replies to replacingScript. Of errors only the code is recorded.
func replacing(t *testing.T, _ *servertest.Process, seen *facts) {
	for _, protocol := range []string{"2", "3"} {
		c := servertest.Exec(t, "--profile", "production").Dial(t)
		c.Do("HELLO", protocol)
		converse(t, c, replacingScript, func(line, reply string) {
			seen.note(strings.TrimSpace(errorText.ReplaceAllString(reply, "$1")), "RESP"+protocol, "replacing:", line)
		})
	}
}
