package client

import (
	"context"
	"flag"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestOptionsOverrideTheURL(t *testing.T) {
	t.Setenv("DISQO_PASSWORD", "from env")
	const full = "disqos://app:s3cret@a,b:2?ssl_ca_certs=ca.pem"
	for _, test := range []struct {
		url        string
		args, want []string
	}{
		{full, nil, []string{"app", "s3cret", "ca.pem"}},
		{full, []string{"--user", "me", "--password", "mine", "--cacert", "my.pem"}, []string{"me", "mine", "my.pem"}},
		{full, []string{"--insecure"}, []string{"app", "s3cret", ""}},
		{"disqo://app@a,b:2", []string{"--tls"}, []string{"app", "from env", ""}},
	} {
		o, err := parse(test.url, test.args...)
		require.NoError(t, err)
		require.Equal(t, test.want, []string{o.User, o.Password, o.CACert})
		require.Equal(t, "a:7711,b:2", o.Addr)
		require.True(t, o.TLS)
	}
}

func TestURLFromTheEnvironment(t *testing.T) {
	t.Setenv("DISQO_URL", "disqo://app:s3cret@a")
	read := func(args ...string) []string {
		var o Options
		f := flag.NewFlagSet("test", flag.ContinueOnError)
		f.Func("to", "", o.SetAddr)
		o.Flags(f)
		require.NoError(t, f.Parse(args))
		require.NoError(t, o.Complete())
		return []string{o.Addr, o.User}
	}
	require.Equal(t, []string{DefaultAddr, ""}, read())
	require.Equal(t, []string{"a:7711", "app"}, read("--from-env"))
	require.Equal(t, []string{DefaultAddr, "app"}, read("--from-env", "--to", DefaultAddr))
	_, err := parse("disqo://b", "--from-env")
	require.ErrorContains(t, err, "not both")
	_, err = parse("")
	require.ErrorContains(t, err, "missing port", "an empty variable of a script must not mean the default")
}

func TestFirstNodeThatAnswers(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	cert, key := ca.Issue("broker")
	s := servertest.Start(t, "--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key, "--user", "guest", "on", "nopass", "~mail", "+@consume")
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	addr := "127.0.0.1:" + s.Dial(t).Info("server", "tls_port")
	o, err := parse("disqos://guest@"+silent.Addr().String()+","+s.Addr+","+addr, "--cacert", ca.File)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
	defer cancel()
	c, err := Dial(ctx, o)
	require.NoError(t, err)
	defer c.Close()
	who, err := c.Ask(ctx, []string{"ACL", "WHOAMI"})
	require.NoError(t, err)
	require.Equal(t, []any{"guest"}, who)
}
