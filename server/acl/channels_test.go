package acl

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func userWith(t *testing.T, rules string) *User {
	t.Helper()
	u, err := NewUser("u")
	require.NoError(t, err)
	u, err = u.With(strings.Fields(rules)...)
	require.NoError(t, err)
	return u
}

func TestChannels(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		rules, shown, stored string
		news, pattern        bool // may use the channel news.art, and subscribe to news.*
	}{
		{"", "", "off -@all", false, false},
		{"~mail", "", "off ~mail -@all", false, false},
		{"~*", "&*", "off ~* -@all", true, true},
		{"~* &news.*", "&news.*", "off ~* &news.* -@all", true, true},
		{"&news.* ~*", "&news.*", "off ~* &news.* -@all", true, true},
		{"&news.[a-c]* &x &x", "&news.[a-c]* &x", "off &news.[a-c]* &x -@all", true, false},
		{"&n*", "&n*", "off &n* -@all", true, false},
		{"~* resetchannels", "", "off ~* resetchannels -@all", false, false},
		{"&x allchannels &y", "&*", "off &* -@all", true, true},
		{"&x &*", "&*", "off &* -@all", true, true},
		{"allchannels resetchannels &x", "&x", "off &x -@all", false, false},
		{"allchannels reset", "", "off -@all", false, false},
	} {
		u := userWith(t, row.rules)
		require.Equal(t, row.shown, u.ChannelPatterns(), row.rules)
		require.Equal(t, row.stored, strings.Join(u.Rules(), " "), row.rules)
		require.Equal(t, row.news, u.Channel("news.art"), row.rules)
		require.Equal(t, row.pattern, u.ChannelPattern("news.*"), row.rules)
		require.Equal(t, u.WithoutCommandRules(), userWith(t, row.stored).WithoutCommandRules(), "the stored rules must make the same user")
	}
	require.True(t, Default.EveryChannel())
	require.True(t, userWith(t, "~* +@all").Unlimited())
	require.False(t, userWith(t, "~* +@all &x").Unlimited())
	_, err := Default.With("&")
	require.ErrorContains(t, err, "1 to 1024 bytes")
}

func TestCoversChannels(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		now, before string
		covers      bool
	}{
		{"~*", "~* &a &b", true}, {"&a &b", "&b", true}, {"&a", "&a &b", false}, {"~* &a", "~*", false}, {"~* resetchannels", "~* allchannels", false},
		{"&a*", "&ab", false}, {"~*", "~* allchannels", true}, {"resetchannels", "", true},
	} {
		require.Equal(t, row.covers, userWith(t, row.now).Covers(userWith(t, row.before)), row)
	}
}
