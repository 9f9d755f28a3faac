package jobtests

import (
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestFromURL(t *testing.T) {
	ca := servertest.NewAuthority(t)
	cert, key := ca.Issue("broker")
	s := servertest.Start(t, "--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key,
		"--user", "app", "on", ">a+b@c", "~mail", "+addjob", "--user", "guest", "on", "nopass", "~mail", "+addjob")
	secure := "127.0.0.1:" + s.Dial(t).Info("server", "tls_port") + "?ssl_ca_certs=" + ca.File
	expectUser := func(want string) func(*client.Client, error) *client.Client {
		return func(c *client.Client, err error) *client.Client {
			require.NoError(t, err)
			defer c.Close()
			user, err := c.Do(t.Context(), "ACL", "WHOAMI")
			require.NoError(t, err)
			require.Equal(t, want, user)
			return c
		}
	}
	c := expectUser("app")(client.FromURL("disqos://app:a+b%40c@" + secure + "&spread=true&discover=false"))
	require.True(t, c.Spread && c.NoDiscovery)
	expectUser("guest")(client.FromURL("disqo://guest@" + s.Addr))

	t.Setenv("DISQO_URL", "disqos://app:old@"+secure)
	expectUser("app")(client.FromEnv(func(o *redis.UniversalOptions) { o.Password = "a+b@c" }))

	_, err := client.FromURL("disqos://" + secure + ".missing")
	require.ErrorContains(t, err, "ssl_ca_certs in the URL: open ")
	t.Setenv("DISQO_URL", "disqo://"+s.Addr+"/0")
	_, err = client.FromEnv()
	require.ErrorContains(t, err, "disqo: DISQO_URL: the URL cannot have a path")
}
