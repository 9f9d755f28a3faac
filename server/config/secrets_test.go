package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoErrorShowsASecret(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"requirepas swordfish", "requirepass:swordfish", "require_pass=swordfish", "masterauth swordfish", "-requirepass swordfish",
		"user ann on swordfish", "usr ann >swordfish", "port 1 requirepass swordfish", "bind ::1 cluster-secret=swordfish",
		"join redis://:swordfish@host", "requirepass-env swordfish", `requirepass "swordfish x`,
	} {
		_, inFile := loadText(t, line)
		_, inOne := Load([]string{"--" + line})
		_, inMany := Load(strings.Fields("--" + line))
		for _, err := range []error{inFile, inOne, inMany} {
			require.Error(t, err, line)
			require.NotContains(t, err.Error(), "swordfish")
		}
	}
	_, err := Load([]string{"-requirepass=swordfish"})
	require.ErrorContains(t, err, "'-requirepass=<hidden>', an option starts with --")
}

func TestSecretsFromFilesAndVariables(t *testing.T) {
	t.Setenv("SECRET", "swordfish 1")
	dir := t.TempDir()
	writeFile(t, dir, "password", byteOrderMark+"swordfish 2\r\n")
	s, err := Load([]string{writeFile(t, dir, "disqo.conf", "requirepass old\nrequirepass-file password"), "--cluster-secret-env=SECRET"})
	require.NoError(t, err)
	require.Equal(t, []string{"swordfish 1", "swordfish 2"}, []string{s.Get().ClusterSecret, s.Get().RequirePass})
	rewritten := func() string {
		require.NoError(t, s.Rewrite())
		return readText(t, s.File())
	}
	hangUp := func() error {
		_, err := s.Reload(func(*Config) error { return nil }, func(*Config) bool { return false })
		return err
	}
	require.NotContains(t, rewritten(), "swordfish")

	for text, want := range map[string]string{"\n": "empty", "a\nb": "one line"} {
		writeFile(t, dir, "password", text)
		require.ErrorContains(t, hangUp(), want)
	}
	writeFile(t, dir, "password", "swordfish 3")
	require.NotContains(t, rewritten(), "swordfish", "the file has changed, but was not read yet")
	require.NoError(t, hangUp())
	require.Equal(t, "swordfish 3", s.Get().RequirePass)
	require.NotContains(t, rewritten(), "swordfish")

	require.NoError(t, s.Update("requirepass", "typed"))
	require.NoError(t, s.Rewrite())
	require.Equal(t, "typed", reload(t, s).RequirePass)
}
