//go:build integration

package released

import (
	"fmt"
	"os"
	"path/filepath"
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

// scripts records the replies to each file in testdata/scripts, which has a command on each line.
func scripts(t *testing.T, _ *servertest.Process, seen *facts) {
	paths, err := filepath.Glob("testdata/scripts/*.txt")
	require.NoError(t, err)
	for _, path := range paths {
		script, err := os.ReadFile(path)
		require.NoError(t, err)
		inBothProtocols(t, seen, strings.TrimSuffix(filepath.Base(path), ".txt"), func(_ *servertest.Process, c *servertest.Client, heard listener) {
			converse(t, c, string(script), heard)
		})
	}
}

// listener gets a command and its reply.
type listener func(line, reply string)

// inBothProtocols records a conversation with a new broker in RESP2, and with another in RESP3. A reply that is the same in both is one fact.
func inBothProtocols(t *testing.T, seen *facts, name string, talk func(*servertest.Process, *servertest.Client, listener)) {
	replies := func(protocol string) *facts {
		p := servertest.Exec(t, withoutLog...)
		c := p.Dial(t)
		c.Do("HELLO", protocol)
		heard := newFacts()
		talk(p, c, func(line, reply string) { heard.note(reply, name+":", line) })
		return heard
	}
	resp2 := replies("2")
	resp3 := replies("3")
	for _, key := range resp2.keys {
		if resp2.values[key] == resp3.values[key] {
			seen.note(resp2.values[key], key)
			continue
		}
		seen.note(resp2.values[key], key, "in RESP2")
		seen.note(resp3.values[key], key, "in RESP3")
	}
}

var (
	word       = regexp.MustCompile(`"[^"]*"|\S+`)
	tokenReply = regexp.MustCompile(`token\r\n:(\d+)`)
)

// converse sends the lines of a script, and reports each reply. A line that is repeated gets a number. $id stands for
// the id of the latest job, and $token for the latest token.
func converse(t *testing.T, c *servertest.Client, script string, heard listener) {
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

// show writes a reply in one line: +status, -CODE, "bulk", number, null, [array], {map}. In RESP2 there are two nulls:
// null$ for a bulk string, null* for an array.
func show(reply any) string {
	switch v := reply.(type) {
	case string:
		return "+" + v
	case resp.ErrorReply:
		code, _, _ := strings.Cut(string(v), " ")
		return "-" + code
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
