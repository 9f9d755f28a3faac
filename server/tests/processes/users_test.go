package processes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/tests/servertest"
)

// The directive user creates a user. Its password does not appear in the log.
func TestUserDirective(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := servertest.Launch(t, dir, "--user", "alice", "on", ">s3cret", "~mail", "+@consume")
	c := p.Dial(t)
	require.Equal(t, "+OK\r\n", c.Do("AUTH", "alice", "s3cret"))
	require.Contains(t, c.Do("QLEN", "mail"), "-NOPERM")
	require.NotContains(t, p.Log(), "s3cret")
}

// The output of ACL LIST can be used to create the same users again, and so can the file that CONFIG REWRITE writes.
// For this reason, patterns cannot contain spaces.
func TestUsersCanBeReadBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf := filepath.Join(dir, "disqo.conf")
	require.NoError(t, os.WriteFile(conf, nil, 0o600))
	p := servertest.ExecFile(t, conf, dir)
	c := p.Dial(t)
	users := func(c *servertest.Client) (list []string) {
		for _, line := range servertest.Decode(t, c.Do("ACL", "LIST")).([]any) {
			list = append(list, line.(string))
		}
		return list
	}
	require.Equal(t, "+OK\r\n", c.Do("ACL", "SETUSER", "alice", "on", ">two words", ">s3cret", `~"mail"`, `~it's`, `~back\\slash`, "~ümlaut", "~\xff\xfe", "~#1", "~a?b", "+@consume", "-nack"))
	require.Equal(t, "+OK\r\n", c.Do("ACL", "SETUSER", "bob", "nopass", "allkeys", "+@all", "-shutdown"))
	const refusal = "-ERR Error in ACL SETUSER modifier '~%s': a pattern has no blanks and no control characters, as ACL LIST could not be read back: write ? for each of them\r\n"
	require.Equal(t, fmt.Sprintf(refusal, "a b"), c.Do("ACL", "SETUSER", "alice", "~a b"))
	want := users(c)
	require.Len(t, want, 3)

	other := servertest.Exec(t).Dial(t)
	for _, line := range want {
		words := strings.Split(line, " ")
		require.Equal(t, "user", words[0])
		require.Equal(t, "+OK\r\n", other.Do(append([]string{"ACL", "SETUSER", words[1]}, words[2:]...)...), line)
	}
	require.Equal(t, want, users(other))

	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "REWRITE"))
	require.Zero(t, p.Terminate(t))
	require.Equal(t, want, users(servertest.ExecFile(t, conf, dir).Dial(t)))

	require.NoError(t, os.WriteFile(conf, []byte("user eve on \"~a b\"\n"), 0o600))
	_, err := config.Load([]string{conf})
	require.ErrorContains(t, err, "write ? for each of them")
}
