package brokerurl

import (
	"math/rand/v2"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	t.Parallel()
	one := []string{"a:7711"}
	two := []string{"a:7711", "b:2"}
	for text, want := range map[string]URL{
		"a":                                {Addrs: one},
		" disqo://a/\n":                    {Addrs: one},
		"DISQO://:@a:,a:7711,":             {Addrs: one},
		"disqo://a?spread=&ssl_ca_certs=":  {Addrs: one},
		"disqo://[::1],[fe80::1%25en0]:2":  {Addrs: []string{"[::1]:7711", "[fe80::1%en0]:2"}},
		"disqo://app@a":                    {Addrs: one, User: "app"},
		"disqo://:a+b%40%2C@a":             {Addrs: one, Password: "a+b@,"},
		"disqos://u:p@a, disqos://u:p@b:2": {Addrs: two, TLS: true, User: "u", Password: "p"},
		"disqo://a?discover=false,b:2":     {Addrs: two, NoDiscovery: true},
		"disqos://a,b:2?spread=true&ssl_ca_certs=/etc/ca.pem&discover=true": {Addrs: two, TLS: true, Spread: true, CAFile: "/etc/ca.pem"},
	} {
		got, err := Parse(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	for want, list := range map[string][]string{
		"names no node":    {"", " , "},
		"must begin with":  {"http://u:s3cret@a"},
		"not of the form":  {"disqo://", "disqo://u:s3cret@", "disqo://a:s3cret", "disqo://a b", "disqo://a#s3cret"},
		"percent-encode":   {"disqo://u:1/s3cret@a", "disqo://u:1?s3cret@a", "disqo://u:1,s3cret@a", "disqo://u:%s3cret@a"},
		"rackets":          {"disqo://::1"},
		"between 1 and":    {"disqo://a:0", "disqo://a:65536"},
		"cannot have a pa": {"disqo://a/0"},
		"unknown option":   {"disqo://a?password=s3cret"},
		"true or false":    {"disqo://a?spread=s3cret", "disqo://a?discover=0"},
		"two values":       {"disqo://a?spread=true,b?spread=false"},
		"needs TLS":        {"disqo://a?ssl_ca_certs=ca.pem"},
		"without TLS":      {"disqo://a,disqos://b", "disqos://a,disqo://b"},
		"another login":    {"disqo://a,disqo://u:s3cret@b", "disqo://u:p@a,u:s3cret@b"},
	} {
		for _, text := range list {
			_, err := Parse(text)
			require.Error(t, err, text)
			require.NotContains(t, err.Error(), "s3cret")
			require.ErrorContains(t, err, want, text)
		}
	}
}

func TestFromEnv(t *testing.T) {
	for value, want := range map[string]string{"": "127.0.0.1:7711", " \n": "127.0.0.1:7711", "disqo://a:1": "a:1"} {
		t.Setenv("DISQO_URL", value)
		u, err := FromEnv()
		require.NoError(t, err)
		require.Equal(t, []string{want}, u.Addrs)
	}
	t.Setenv("DISQO_URL", "http://a")
	_, err := FromEnv()
	require.ErrorContains(t, err, "DISQO_URL: the URL must begin")
}

// An encoded password arrives as it was. One that is not encoded appears in no error.
func TestRandomPasswords(t *testing.T) {
	t.Parallel()
	pieces := strings.Split("@|,|/|?|#|%|%41|:|+| |&|=|[|]|://|é|1|s3cret", "|")
	for seed := range uint64(2000) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		password := ""
		for range 1 + rnd.IntN(5) {
			password += pieces[rnd.IntN(len(pieces))]
		}
		u, err := Parse("disqo://app:" + strings.ReplaceAll(url.QueryEscape(password), "+", "%20") + "@a,b")
		require.NoError(t, err, "seed %d", seed)
		require.Equal(t, URL{Addrs: []string{"a:7711", "b:7711"}, User: "app", Password: password}, u, "seed %d", seed)
		if u, err = Parse("disqo://app:" + password + "@a,b"); err != nil {
			require.NotContains(t, err.Error(), "s3cret", "seed %d", seed)
		} else {
			require.NotContains(t, strings.Join(u.Addrs, ","), "s3cret", "seed %d", seed)
		}
	}
}

// Whatever is accepted has addresses that can be dialled.
func FuzzParse(f *testing.F) {
	for _, text := range []string{"a", "disqos://u:p%40@[::1]:1,b?spread=true&ssl_ca_certs=x", "disqo://a,disqo://b/"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		u, err := Parse(text)
		require.Equal(t, err == nil, len(u.Addrs) > 0)
		for _, addr := range u.Addrs {
			_, _, err := net.SplitHostPort(addr)
			require.NoError(t, err)
		}
	})
}
