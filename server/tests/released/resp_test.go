//go:build integration

package released

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/tests/servertest"
)

// commands records the table of commands.
func commands(t *testing.T, p *servertest.Process, seen *facts) {
	for _, row := range servertest.Decode(t, p.Dial(t).Do("COMMAND")).([]any) {
		r := row.([]any)
		name := r[0].(string)
		seen.note(fmt.Sprint(r[1]), "command", name, "arity")
		if r[3] != int64(0) {
			seen.note(fmt.Sprint(r[3:6]), "command", name, "keys")
		}
		for _, flag := range r[2].([]any) {
			seen.note("yes", "command", name, flag.(string))
		}
	}
}

// conversation has the commands that one client sends, one per line. They are those of 0.1.
const conversation = `
PING
PING hello
ECHO hello
SELECT 0
SELECT 1
SELECT 0
TIME
READONLY
COMMAND INFO addjob nosuch
COMMAND DOCS
AUTH x
AUTH default x
AUTH nobody x
HELLO
HELLO 2
HELLO 2 AUTH default x SETNAME me
HELLO 4
HELLO 3
SHOW D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1
CONFIG GET hz
GETJOB NOHANG FROM nobody
HELLO 2
NOSUCH
SHOW
SHOW bad
SHOW D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1
WORKING D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1
QSTAT nobody
QPEEK nobody 1
GETJOB NOHANG FROM nobody
GETJOB TIMEOUT 1 FROM nobody

ADDJOB mail hello 0
SHOW $id
SHOW $id FULL
QLEN mail
QPEEK mail 1
QPEEK mail -1
QSTAT mail
QSTAT mail FULL
GETJOB FROM mail
WORKING $id
NACK $id
GETJOB WITHCOUNTERS COUNT 5 FROM other mail
NACK $id DELAY 0 REASON nobody
GETJOB NOHANG TIMEOUT 5 COUNT 1 FROM mail
ENQUEUE $id
DEQUEUE $id
ENQUEUE $id
BURY $id REASON broken
SHOW $id FULL
KICK mail COUNT 5
BURY $id
KICKJOB $id
PROMOTE $id
PROMOTE $id PRIORITY 5
ACKJOB $id
ACKJOB $id
ACKJOB
FASTACK $id
DELJOB $id
ADDJOB late hello 100 REPLICATE 1 SYNC 1 DELAY 50 RETRY 20 TTL 100 MAXLEN 5 PRIORITY 7 MAXTRIES 3 BACKOFF 1 60
SHOW $id FULL
ADDJOB once hello 0 RETRY 0 ASYNC
SHOW $id
QPURGE late
QPURGE once STATE queued STATE dead bcast
ADDJOB mail hello 0 RETRY
ADDJOB mail hello 0 BOGUS 1
ADDJOB mail hello x
ADDJOB mail hello -1
ADDJOB mail hello 0 TTL 0
ADDJOB mail hello 0 RETRY -1
ADDJOB mail hello 0 DELAY -1
ADDJOB mail hello 0 MAXLEN 0
ADDJOB mail hello 0 REPLICATE 0
ADDJOB mail hello 0 REPLICATE 2
ADDJOB mail hello 0 DELAY 5 TTL 5
ADDJOB mail hello 0 RETRY 0 REPLICATE 2
GETJOB FROM
GETJOB COUNT 0 FROM mail
NACK $id DELAY
QPURGE mail STATE nosuch
KICK mail COUNT 0

ADDJOB full hello 0
ADDJOB full hello 0 MAXLEN 1
QSCAN MINLEN 1
QSCAN 0 COUNT 10 BUSYLOOP MINLEN 1 MAXLEN 5 IMPORTRATE 0
JSCAN
JSCAN 0 COUNT 10 BUSYLOOP QUEUE full STATE queued REPLY all
QSCAN bogus
JSCAN STATE bogus
JSCAN REPLY bogus
PAUSE full state
PAUSE full in
ADDJOB full hello 0
PAUSE full out
GETJOB NOHANG FROM full
PAUSE full all bcast
PAUSE full none
PAUSE full bogus

MULTI
PING
ADDJOB batch hello 0
GETJOB FROM batch
EXEC
MULTI
DISCARD
MULTI
NOSUCH
EXEC
EXEC
DISCARD

CONFIG GET hz
CONFIG GET nosuch
CONFIG SET hz 20
CONFIG SET hz x
CONFIG SET nosuch 1
CONFIG SET hz 10 maxclients 9000
CONFIG REWRITE
CONFIG RESETSTAT
CONFIG BOGUS
CLIENT ID
CLIENT GETNAME
CLIENT SETNAME worker
CLIENT GETNAME
CLIENT SETINFO LIB-NAME x
CLIENT TRACKING ON
CLIENT NO-EVICT ON
CLIENT PAUSE 0
CLIENT REPLY ON
CLIENT KILL 127.0.0.1:1
CLIENT KILL ID 123456 ADDR 127.0.0.1:1 TYPE normal SKIPME yes
CLIENT BOGUS
CLUSTER MYID
CLUSTER NODES
CLUSTER FORGET x
CLUSTER MEET 127.0.0.1 x
CLUSTER SAVECONFIG
CLUSTER SLOTS
CLUSTER BOGUS
CLUSTER LEAVING
CLUSTER LEAVING yes
GETJOB FROM nobody
CLUSTER LEAVING no
CLUSTER RESET soft
SLOWLOG RESET
SLOWLOG GET 0
SLOWLOG LEN
SLOWLOG BOGUS
LATENCY LATEST
LATENCY HISTORY command
LATENCY RESET
LATENCY GRAPH command
LATENCY BOGUS
DEBUG ERROR XX
DEBUG SLEEP 0
DEBUG STRUCTSIZE
DEBUG FLUSHALL
DEBUG BOGUS
BGREWRITEAOF
BACKUP copy
LOADJOB x
INFO nosuch
SHUTDOWN BOGUS

ACL WHOAMI
ACL LIST
ACL USERS
ACL CAT
ACL CAT produce
ACL CAT consume
ACL CAT inspect
ACL CAT admin
ACL SETUSER bob on >pw ~mail +@produce +qlen
ACL GETUSER bob
ACL SETUSER bob bogus
ACL LOG RESET
AUTH bob pw
ACL WHOAMI
ADDJOB sms hello 0
GETJOB FROM mail
AUTH bob no
RESET
ACL DELUSER bob
CONFIG SET requirepass pw
RESET
PING
AUTH pw
AUTH default pw
CONFIG SET requirepass ""
MONITOR
`

// masks replace the parts of replies that are different each time.
var masks = []struct {
	what *regexp.Regexp
	as   string
}{
	{regexp.MustCompile(`D-[0-9a-f]{8}-[A-Za-z0-9+/]{24}-[0-9a-f]{4}`), "ID"},
	{regexp.MustCompile(`\b[0-9a-f]{40}\b`), "NODE"},
	{regexp.MustCompile(`(127\.0\.0\.1:)\d{2,}(@\d+)?`), "${1}PORT"},
	{regexp.MustCompile(`("127\.0\.0\.1" )"\d+"`), `${1}"PORT"`},
	{regexp.MustCompile(`("(?:ctime|ttl|next-requeue-within|next-awake-within|age|idle|oldest-age|id|token|next|memory-bytes|[a-z]+-at)" )\d+`), "${1}N"},
}

// replies records the replies to the conversation. It starts a new broker for it.
func replies(t *testing.T, _ *servertest.Process, seen *facts) {
	p := servertest.Exec(t, "--appendonly", "no")
	converse(t, p.Dial(t), conversation, func(line, reply string) { seen.note(reply, line) })
	other := p.Dial(t)
	seen.note(strings.TrimSpace(other.Do("QUIT")), "QUIT")
	other.Closed()
}

var (
	word       = regexp.MustCompile(`"[^"]*"|\S+`)
	tokenReply = regexp.MustCompile(`token\r\n:(\d+)`)
)

// converse sends the lines of a script, and reports each reply. A line that is repeated gets a number. $id stands for
// the id of the latest job, and $token for the latest token.
func converse(t *testing.T, c *servertest.Client, script string, heard func(line, reply string)) {
	t.Helper()
	id := ""
	delivery := ""
	said := map[string]int{}
	for line := range strings.SplitSeq(script, "\n") {
		if line == "" {
			continue
		}
		words := word.FindAllString(strings.NewReplacer("$id", id, "$token", delivery).Replace(line), -1)
		for i := range words {
			words[i] = strings.Trim(words[i], `"`)
		}
		raw := c.Do(words...)
		if words[0] == "ADDJOB" && raw[0] == '+' && len(raw) > 40 {
			id = strings.TrimSpace(raw[1:])
		}
		if m := tokenReply.FindStringSubmatch(raw); m != nil {
			delivery = m[1]
		}
		text := masked(t, raw)
		if line == "TIME" || line == "CLIENT ID" {
			text = regexp.MustCompile(`\d+`).ReplaceAllString(text, "N")
		}
		said[line]++
		if said[line] > 1 {
			line += fmt.Sprintf(" (%d)", said[line])
		}
		heard(line, text)
	}
}

// masked writes a reply in one line, without the parts that are different each time.
func masked(t *testing.T, raw string) string {
	t.Helper()
	r := strings.NewReader(raw)
	reply, err := resp.ReadReply(r, resp.DefaultReplyLimits())
	require.NoError(t, err, "%q", raw)
	require.Zero(t, r.Len(), "%q", raw)
	text := show(reply)
	if raw[0] == '>' {
		text = "push " + text
	}
	for _, m := range masks {
		text = m.what.ReplaceAllString(text, m.as)
	}
	return text
}

// show writes a reply in one line: +status, -error, "bulk", number, null, [array], {map}. In RESP2 there are two nulls:
// null$ for a bulk string, null* for an array.
func show(reply any) string {
	switch v := reply.(type) {
	case string:
		return "+" + v
	case resp.ErrorReply:
		return "-" + string(v)
	case []byte:
		if v == nil {
			return "null$"
		}
		return strconv.Quote(string(v))
	case []any:
		if v == nil {
			return "null*"
		}
		return "[" + showAll(v) + "]"
	case resp.Map:
		return "{" + showAll(v) + "}"
	case nil:
		return "null"
	}
	return fmt.Sprint(reply)
}

func showAll(list []any) string {
	items := make([]string, len(list))
	for i := range list {
		items[i] = show(list[i])
	}
	return strings.Join(items, " ")
}

// sections records the fields of INFO, CLUSTER INFO, CLIENT LIST and ACL LOG.
func sections(t *testing.T, p *servertest.Process, seen *facts) {
	c := p.Dial(t)
	fields := func(words ...string) {
		section := ""
		for line := range strings.SplitSeq(servertest.Decode(t, c.Do(words...)).(string), "\r\n") {
			if title, ok := strings.CutPrefix(line, "# "); ok {
				section = title
			} else if key, value, ok := strings.Cut(line, ":"); ok {
				kind := "text"
				if _, err := strconv.ParseFloat(value, 64); err == nil {
					kind = "number"
				}
				seen.note(kind, append(words, section, key)...)
			}
		}
	}
	fields("INFO", "all")
	fields("CLUSTER", "INFO")
	for _, words := range [][]string{{"CLIENT", "LIST"}, {"CLIENT", "INFO"}} {
		for pair := range strings.FieldsSeq(servertest.Decode(t, c.Do(words...)).(string)) {
			key, _, _ := strings.Cut(pair, "=")
			seen.note("yes", append(slices.Clone(words), key)...)
		}
	}
	require.Regexp(t, "^-WRONGPASS", c.Do("AUTH", "nobody", "x"))
	event := servertest.Decode(t, c.Do("ACL", "LOG")).([]any)[0].([]any)
	for i := 0; i < len(event); i += 2 {
		seen.note(fmt.Sprintf("%T", event[i+1]), "ACL LOG", event[i].(string))
	}
}
