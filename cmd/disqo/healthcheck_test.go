package main

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestHealthcheck(t *testing.T) {
	t.Parallel()
	for name, directives := range map[string][]string{
		"open":            nil,
		"with a password": {"--requirepass", "s3cret"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := servertest.Exec(t, directives...)
			_, port, err := net.SplitHostPort(p.Addr)
			require.NoError(t, err)
			code, out, errOut := call("--healthcheck", "--port", port)
			require.Equal(t, 0, code, errOut)
			require.Empty(t, out+errOut)

			conf := filepath.Join(t.TempDir(), "disqo.conf")
			require.NoError(t, os.WriteFile(conf, []byte("bind 0.0.0.0\nport "+port+"\n"), 0o600))
			for _, args := range [][]string{{"--healthcheck", conf}, {conf, "--healthcheck"}, {"--timeout", "5", "--healthcheck", conf},
				{conf, "--healthcheck", "--port", port}, {"--port", port, "--healthcheck", "--timeout", "5"}} {
				code, _, errOut = call(args...)
				require.Equal(t, 0, code, "%s: %s", args, errOut)
			}

			p.Kill(t)
			code, _, errOut = call("--healthcheck", "--port", port)
			require.Equal(t, 1, code)
			require.Regexp(t, `^disqo: not healthy: .*127\.0\.0\.1:`+port+`: .*refused\n$`, errOut)
		})
	}
}

// A broker that accepts no more clients is alive.
func TestHealthcheckOfFullBroker(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t, "--maxclients", "1")
	p.Dial(t).Do("PING")
	_, port, err := net.SplitHostPort(p.Addr)
	require.NoError(t, err)
	code, _, errOut := call("--healthcheck", "--port", port)
	require.Equal(t, 0, code, errOut)
}

// If http-port is set, the checks use it. A broker can be alive and not ready.
func TestChecksByHTTP(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t, "--http-port", "any", "--requirepass", "s3cret")
	c := p.Dial(t)
	require.Equal(t, "+OK\r\n", c.Do("AUTH", "s3cret"))
	port := c.Info("server", "http_port")
	for _, check := range []string{"--healthcheck", "--readycheck"} {
		code, out, errOut := call(check, "--http-port", port)
		require.Equal(t, 0, code, errOut)
		require.Empty(t, out+errOut)
		code, _, errOut = call(check, "--http-port", "any")
		require.Equal(t, 1, code)
		require.Equal(t, "disqo: not healthy: http-port is any free one: say which with --http-port\n", errOut)
	}
	require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "LEAVING", "yes"))
	code, _, errOut := call("--readycheck", "--http-port", port)
	require.Equal(t, 1, code)
	require.Equal(t, "disqo: not healthy: /readyz of 127.0.0.1:"+port+" answers 503: not ready: it is leaving the cluster\n", errOut)
	code, _, errOut = call("--healthcheck", "--http-port", port)
	require.Equal(t, 0, code, errOut)
	code, _, errOut = call("--readycheck")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "set http-port")
	p.Kill(t)
	code, _, errOut = call("--healthcheck", "--http-port", port)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "refused")
}

func TestHealthcheckOfSomethingElse(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ answer, want string }{
		"loading":  {"-LOADING Disqo is loading the dataset in memory\r\n", `the broker says: LOADING Disqo is loading`},
		"no RESP":  {"HTTP/1.1 400 Bad Request\r\n\r\n", `not a reply of a broker: "HTTP/1\.1 400 Bad Request`},
		"closed":   {"", `EOF`},
		"no end":   {strings.Repeat("x", 4096), `EOF`},
		"no pong":  {":1\r\n", `was answered "1"`},
		"half one": {"+PON", `EOF`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			t.Cleanup(func() { _ = l.Close() })
			go func() {
				nc, err := l.Accept()
				if err != nil {
					return
				}
				_, _ = nc.Read(make([]byte, 16))
				_, _ = nc.Write([]byte(test.answer))
				_ = nc.Close()
			}()
			_, port, err := net.SplitHostPort(l.Addr().String())
			require.NoError(t, err)
			code, _, errOut := call("--healthcheck", "--port", port)
			require.Equal(t, 1, code)
			require.Regexp(t, `^disqo: not healthy: PING of 127\.0\.0\.1:`+port+`.*`+test.want+`.*\n$`, errOut)
		})
	}
}

func TestOwnAddress(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		args []string
		want string
	}{
		"default":        {nil, "127.0.0.1:7711"},
		"port":           {[]string{"--port", "8000"}, "127.0.0.1:8000"},
		"address":        {[]string{"--bind", "10.1.2.3"}, "10.1.2.3:7711"},
		"name":           {[]string{"--bind", "localhost"}, "localhost:7711"},
		"several":        {[]string{"--bind", "10.1.2.3", "127.0.0.1"}, "10.1.2.3:7711"},
		"all":            {[]string{"--bind", "0.0.0.0"}, "127.0.0.1:7711"},
		"both families":  {[]string{"--bind", "::"}, "127.0.0.1:7711"},
		"optional":       {[]string{"--bind", "-127.0.0.1", "*"}, "127.0.0.1:7711"},
		"any free port":  {[]string{"--port", "any"}, ""},
		"nonsense is no": {[]string{"--port", "eleven"}, ""},
	} {
		set, err := config.Load(test.args)
		if test.want == "" {
			code, _, errOut := call(append([]string{"--healthcheck"}, test.args...)...)
			require.Equal(t, 1, code, name)
			require.Contains(t, errOut, "port", name)
			continue
		}
		require.NoError(t, err, name)
		got, err := ownAddress(set.Get(), set.Get().Port, "port")
		require.NoError(t, err, name)
		require.Equal(t, test.want, got, name)
	}
}
