package config

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDefaultsAreThoseOfProduction(t *testing.T) {
	t.Parallel()
	c := mustLoad(t, "").Get()
	require.Equal(t, c, mustLoad(t, "profile production").Get())
	require.True(t, c.AppendOnly)
	require.Equal(t, "auto", c.AppendFsync)
	require.Equal(t, "auto", c.ClusterRequireMajority)
	require.Equal(t, "cluster", c.CommandScope)
	require.Equal(t, Backoff{1, 300}, c.DefaultBackoff)
	require.Equal(t, "dead", c.DefaultOnExpire)
}

func TestProfileChangesOnlyDefaults(t *testing.T) {
	t.Parallel()
	want := Default()
	want.Profile = "disque"
	want.ClusterRequireMajority = "no"
	want.CommandScope = "node"
	want.DefaultBackoff = Backoff{}
	want.DefaultOnExpire = "drop"
	require.Equal(t, want, mustLoad(t, "profile disque").Get())
	require.Equal(t, Default(), mustLoad(t, "profile disque", "--profile", "production").Get())
}

func TestRemovedSettingsAreErrors(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"profile none":       "must be one of: production, disque",
		"maxmemory-fair no":  "unknown directive 'maxmemory-fair'",
		"maxmemory-fair yes": "unknown directive 'maxmemory-fair'",
	} {
		_, err := loadText(t, line)
		require.ErrorContains(t, err, want)
	}
}

func TestExplicitValueWinsOverProfile(t *testing.T) {
	t.Parallel()
	for name := range profiles[profileDisque] {
		usual := get(t, New(Default()), name)
		line := name + " " + usual + "\n"
		included := joinArgs([]string{"include", writeFile(t, t.TempDir(), "more.conf", line)})
		for i, s := range []*Set{
			mustLoad(t, line+"profile disque"),
			mustLoad(t, "profile disque\n"+line),
			mustLoad(t, included+"\nprofile disque"),
			mustLoad(t, line, "--profile", "disque"),
			mustLoad(t, "profile disque", "--"+name, usual),
			mustLoad(t, "", "--"+name, usual, "--profile", "disque"),
		} {
			require.Equal(t, usual, get(t, s, name), "%s, case %d", name, i)
			require.Empty(t, s.Warnings())
			require.NoError(t, s.Rewrite())
			require.Equal(t, s.Get(), reload(t, s), "%s, case %d", name, i)
		}
	}
}

func TestRewriteAddsOnlyWhatDiffersFromProfile(t *testing.T) {
	t.Parallel()
	s := mustLoad(t, "", "--profile", "disque")
	require.Error(t, s.Update("profile", "production"))
	require.NoError(t, s.Update("default-backoff", "2 60", "default-onexpire", "dead"))
	for range 2 {
		require.NoError(t, s.Rewrite())
		require.Equal(t, s.Get(), reload(t, s))
		require.NotRegexp(t, "maxmemory|append|command-scope", readText(t, s.File()))
	}
}

func TestReloadFollowsProfile(t *testing.T) {
	t.Parallel()
	s := mustLoad(t, "")
	edit := func(text string) Reloaded {
		require.NoError(t, os.WriteFile(s.File(), []byte(text), 0o600))
		r, err := s.Reload(func(*Config) error { return nil }, func(*Config) bool { return false })
		require.NoError(t, err)
		return r
	}
	edit("profile disque")
	require.Equal(t, reload(t, s), s.Get())
	require.Zero(t, s.Get().JobPolicy())
	require.Zero(t, edit("profile disque"))
	edit("")
	require.Equal(t, Default(), s.Get())
}

func TestProfileFromEnvironment(t *testing.T) {
	t.Setenv(profileEnv, "disque")
	require.Equal(t, "node", mustLoad(t, "").Get().CommandScope)
	require.Equal(t, "cluster", mustLoad(t, "command-scope cluster").Get().CommandScope)
	require.False(t, mustLoad(t, "").AsksForAOF())
	s := mustLoad(t, "", "--profile", "production")
	require.NoError(t, s.Rewrite())
	require.Equal(t, Default(), reload(t, s))

	t.Setenv(profileEnv, "production")
	require.True(t, mustLoad(t, "").AsksForAOF())

	t.Setenv(profileEnv, "none")
	_, err := loadText(t, "")
	require.ErrorContains(t, err, "DISQO_PROFILE is 'none', but must be one of: production, disque")
	require.Equal(t, Default(), mustLoad(t, "", "--profile", "production").Get())
}

func TestAsksForAOF(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"": false, "profile disque": false, "appendfsync always": false, "profile production\nappendonly no": false,
		"appendonly yes": true, "profile production": true, "profile disque\nappendonly yes": true,
	} {
		require.Equal(t, want, mustLoad(t, text).AsksForAOF(), text)
	}
}

func TestInvalidDefaultBackoff(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"", "yes", "5", "0 5", "5 1", "-1 5", "1 2 3", "1 4294967296"} {
		require.ErrorContains(t, New(Default()).Update("default-backoff", value), errBackoff.Error(), value)
	}
}
