//go:build integration

package released

import (
	"strings"
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// productionScript has what 0.5 added, and the meanings that it changed.
const productionScript = `
CONFIG GET appendonly
CONFIG GET command-scope
CONFIG GET default-backoff
CONFIG GET default-onexpire
CONFIG GET maxmemory-fair
ADDJOB mail first 0
QLEN mail
QLEN mail LOCAL
QLEN mail BCAST
QPEEK mail 1 LOCAL
MULTI
ACKJOB $id
ADDJOB other a 0
ADDJOB other b 0 MAXLEN 1
EXEC
GETJOB NOHANG WITHCRASHES FROM mail
BURY $id REASON "no user 17"
JSCAN BUSYLOOP STATE dead SIMILAR "no user 18"
KICK mail COUNT 10 SIMILAR "no user 18"
PAUSE mail out CLUSTER
PAUSE mail none LOCAL
QPURGE mail CLUSTER
MEMORY USAGE nosuch
RPUSH list a b
QFILLEDBY list LPUSH
QFILLEDBY list nosuch
EXPORT JOBS 0 MATCH nosuch
EXPORT nosuch
IMPORT RECORDS nosuch
CLUSTER CANSTOP
CLUSTER RECOVER
`

const importedJob = `{"type":"job","queue":"mail","id":"D-9d56935c-9sZRgeePvQYjBIBkGkXy1an/-ffff","state":"queued",` +
	`"created":"1798898980881000000","ttl_ms":3153599995992,"retry":300,"replicate":1,"body":"imported"}` + "\n"

// production records the replies of a broker with the production profile. Of errors only the code is recorded.
func production(t *testing.T, _ *servertest.Process, seen *facts) {
	for _, protocol := range []string{"2", "3"} {
		c := servertest.Exec(t, "--profile", "production").Dial(t)
		c.Do("HELLO", protocol)
		note := func(line, reply string) {
			seen.note(strings.TrimSpace(errorText.ReplaceAllString(reply, "$1")), "RESP"+protocol, "production:", line)
		}
		converse(t, c, productionScript, note)
		for _, line := range []string{"IMPORT DRYRUN RECORDS", "IMPORT RECORDS", "IMPORT FORCE ATMOSTONCE RECORDS"} {
			note(line+" job", masked(t, c.Do(append(strings.Fields(line), importedJob)...)))
		}
	}
}
