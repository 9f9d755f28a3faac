package config

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/acl"
)

// acceptAll is a check that accepts every configuration.
func acceptAll(*Config) error { return nil }

func noLog(*Config) bool { return false }

func TestReload(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := writeFile(t, dir, "disqo.conf", "dir "+dir+"\nport 1\ntimeout 5\nuser alice on >one +@all\nuser bob on\nhz 20\n")
	s, err := Load([]string{file, "--maxclients", "77"})
	require.NoError(t, err)
	require.NoError(t, s.Update("loglevel", "debug"))
	var hookCalls []string
	s.OnChange(func(name string, _, _ *Config) error { hookCalls = append(hookCalls, name); return nil })

	r, err := s.Reload(acceptAll, noLog)
	require.NoError(t, err)
	require.Equal(t, []string{"loglevel"}, r.Changed, "CONFIG SET without CONFIG REWRITE is lost")
	require.Empty(t, r.NeedRestart)

	require.NoError(t, os.WriteFile(file, []byte("dir "+dir+"\nport 2\ntimeout 9\nmaxclients 5\nuser alice on >two +@all\nrequirepass pw\n"), 0o600))
	r, err = s.Reload(acceptAll, noLog)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"timeout", "hz", "user", "requirepass"}, r.Changed)
	require.Equal(t, []string{"port"}, r.NeedRestart)
	c := s.Get()
	require.Equal(t, []any{1, 9, 10, 77, "pw"}, []any{c.Port, c.Timeout, c.HZ, c.MaxClients, c.RequirePass}, "options win")
	require.True(t, c.HasPassword(c.Account("alice"), acl.HashOf([]byte("two"))))
	require.Nil(t, c.Account("bob"))

	require.NoError(t, os.WriteFile(file, []byte("dir "+dir+"\ntimeout 1\nloglevel loud\n"), 0o600))
	_, err = s.Reload(acceptAll, noLog)
	require.ErrorContains(t, err, "disqo.conf:3")
	require.Same(t, c, s.Get(), "an invalid file changes nothing")

	require.NoError(t, os.WriteFile(file, []byte("dir "+dir+"\ntimeout 1\n"), 0o600))
	_, err = s.Reload(func(*Config) error { return os.ErrClosed }, noLog)
	require.Equal(t, os.ErrClosed, err)
	require.Same(t, c, s.Get(), "the check refuses all of it")
	s.OnChange(func(string, *Config, *Config) error { return os.ErrInvalid })
	_, err = s.Reload(acceptAll, noLog)
	require.Equal(t, os.ErrInvalid, err)
	require.Same(t, c, s.Get(), "a hook refuses all of it")

	s, err = load([]string{"-"}, strings.NewReader("hz 5"))
	require.NoError(t, err)
	_, err = s.Reload(acceptAll, noLog)
	require.ErrorIs(t, err, ErrStdin)
}

// Every directive that can be reloaded has the value of the file afterwards.
func TestEveryDirectiveReloads(t *testing.T) {
	t.Parallel()
	for i := range table {
		d := &table[i]
		if !d.has(settable) && !d.has(reloadable) {
			continue
		}
		c := nonDefaultConfig()
		require.NoError(t, d.copy(&c, Default()), d.name)
		require.Equal(t, d.fileLines(Default()), d.fileLines(&c), d.name)
	}
}

// A reload gives up no append-only file, and brings back no secret, whatever the order of CONFIG SET and edits is.
func TestReloadKeeps(t *testing.T) {
	t.Parallel()
	const secret, also = "cluster-secret", "cluster-secret-also"
	for name, c := range map[string]struct {
		file, options, set string
		rewrite, hasLog    bool
		edited             string // the file before the reload; "" if it stays
		changed, kept      string
	}{
		"on by CONFIG SET":     {file: "appendonly no", set: "appendonly yes appendfsync always timeout 5", changed: "timeout", kept: "appendonly appendfsync"},
		"on against an option": {options: "--appendonly no", set: "appendonly yes", rewrite: true, kept: "appendonly"},
		"off in the file":      {file: "appendonly yes", edited: "appendonly no\ntimeout 5", changed: "timeout", kept: "appendonly"},
		"on in the file":       {file: "appendonly no", edited: "appendonly yes", changed: "appendonly"},
		"on over a log":        {file: "appendonly no", edited: "appendonly yes", hasLog: true, kept: "appendonly"},
		"another dir":          {edited: "appendonly no\ndir " + t.TempDir(), kept: "appendonly dir"},
		"dir without a log":    {file: "appendonly no", edited: "appendonly no\ndir " + t.TempDir(), changed: "dir"},
		"sync edited":          {file: "appendonly yes\nappendfsync always", edited: "appendonly yes", changed: "appendfsync"},
		"sync gets stronger":   {file: "appendonly yes", set: "appendfsync no", changed: "appendfsync"},
		"sync stays automatic": {file: "appendfsync everysec", set: "appendfsync auto", kept: "appendfsync"},
		"secret replaced":      {file: secret + " a", set: secret + " b " + also + " a", kept: secret + " " + also},
		"secret as an option":  {options: "--" + secret + " a", set: secret + " b", rewrite: true, kept: secret},
		"second one replaced":  {file: secret + " a\n" + also + " b", set: also + " c", kept: also},
		"second one added":     {file: secret + " a", set: also + " b", changed: also},
		"rotation ends":        {file: secret + " a", set: secret + " b " + also + " a", edited: secret + " b", changed: also},
		"secret edited back":   {file: secret + " a", set: secret + " b", rewrite: true, edited: secret + " a", changed: secret},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			file := writeFile(t, dir, "disqo.conf", c.file+"\n")
			s, err := Load(append([]string{file}, strings.Fields(c.options)...))
			require.NoError(t, err)
			require.NoError(t, s.Update(strings.Fields(c.set)...))
			if c.rewrite {
				require.NoError(t, s.Rewrite())
			}
			if c.edited != "" {
				writeFile(t, dir, "disqo.conf", c.edited+"\n")
			}
			for _, changed := range []string{c.changed, ""} { // the second reload changes nothing
				r, err := s.Reload(acceptAll, func(*Config) bool { return c.hasLog })
				require.NoError(t, err)
				require.ElementsMatch(t, strings.Fields(changed), r.Changed)
				require.ElementsMatch(t, strings.Fields(c.kept), r.Kept)
			}
		})
	}
}

// A lower maxmemory evicts kept jobs, so only an edit of the file lowers it.
func TestReloadKeepsARaisedMaxMemory(t *testing.T) {
	t.Parallel()
	file := writeFile(t, t.TempDir(), "disqo.conf", "maxmemory 100mb\n")
	s, err := Load([]string{file})
	require.NoError(t, err)
	require.NoError(t, s.Update("maxmemory", "1gb"))
	r, err := s.Reload(acceptAll, noLog)
	require.NoError(t, err)
	require.Equal(t, []string{"maxmemory"}, r.Kept)

	require.NoError(t, os.WriteFile(file, []byte("maxmemory 200mb\n"), 0o600))
	_, err = s.Reload(acceptAll, noLog)
	require.NoError(t, err)
	require.EqualValues(t, 200<<20, s.Get().MaxMemory)
}
