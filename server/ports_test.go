package server_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Port 0 means no port, as in Redis. The server opens only the ports that the configuration asks for.
func TestPortZeroOpensNoPort(t *testing.T) {
	t.Parallel()
	cert, key := servertest.NewAuthority(t).Issue("broker")
	for name, row := range map[string]struct {
		directives []string
		port, bus  string // as in INFO; + is any port except 0
	}{
		"unix socket alone":         {nil, "0", "0"},
		"no certificate, no TLS":    {[]string{"--tls-port", "0"}, "0", "0"},
		"TLS":                       {[]string{"--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key}, "+", "+"},
		"TLS, 0 with a certificate": {[]string{"--tls-port", "0", "--tls-cert-file", cert, "--tls-key-file", key}, "0", "0"},
		"HTTP port only":            {[]string{"--http-port", "any"}, "0", "0"},
		"HTTP port 0":               {[]string{"--http-port", "0"}, "0", "0"},
		"cluster-port 0":            {[]string{"--port", "any", "--cluster-port", "0"}, "+", "0"},
		"cluster-port any":          {[]string{"--cluster-port", "any"}, "0", "+"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "s")
			args := append([]string{"--port", "0", "--unixsocket", path}, row.directives...)
			srv := servertest.Start(t, args...)
			c := servertest.Dial(t, path)
			require.Equal(t, pong, c.Do("PING"))
			require.Regexp(t, `^\+D-`, c.Do("ADDJOB", "q", "x", "0"))
			for key, want := range map[string]string{"tcp_port": row.port, "cluster_bus_port": row.bus} {
				got := c.Info("all", key)
				if want == "+" {
					require.NotEqual(t, "0", got, key)
				} else {
					require.Equal(t, want, got, key)
				}
			}
			require.Equal(t, name == "HTTP port only", srv.Broker.HTTPPort != 0)
			if row.bus == "0" {
				require.Contains(t, c.Do("CLUSTER", "MEET", "127.0.0.1", "7711"), "this node has no port for the cluster bus: set cluster-port")
			}
			srv.Stop(t)
		})
	}
}

// If clients have only a TLS port, the port of the cluster bus is 10,000 above it.
func TestBusAboveTLSPort(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	cert, key := ca.Issue("broker")
	srv := servertest.Start(t, "--port", "0", "--tls-port", "21471", "--tls-cert-file", cert, "--tls-key-file", key)
	c := servertest.DialTLS(t, srv.Addr, ca.Client(""))
	require.Equal(t, "21471", c.Info("server", "tcp_port"))
	require.Equal(t, "21471", c.Info("server", "tls_port"))
	require.Equal(t, "31471", c.Info("cluster", "cluster_bus_port"))
}

// The server does not start if no client could connect, or if the node could not reach its cluster.
func TestInvalidPortsAreRefused(t *testing.T) {
	t.Parallel()
	cert, key := servertest.NewAuthority(t).Issue("broker")
	for want, directives := range map[string][]string{
		"no client could reach this broker: set port (0 is none), tls-port with its certificate, unixsocket or http-port": {"--tls-port", "0"},
		"tls-port needs tls-cert-file and tls-key-file":                                                                   {"--tls-port", "any"},
		"no port 75000 for the cluster bus":                                                                               {"--tls-port", "65000", "--tls-cert-file", cert, "--tls-key-file", key},
		"nodes that it knows or shall join":                                                                               {"--unixsocket", "s", "--join", "127.0.0.1"},
		"cluster-port 0 turns the cluster bus off":                                                                        {"--port", "any", "--cluster-port", "0", "--join", "127.0.0.1"},
		"sentinel-port sends clients to port or tls-port":                                                                 {"--unixsocket", "s", "--sentinel-port", "any"},
	} {
		_, err := newBroker(t, nil, append([]string{"--bind", "127.0.0.1", "--port", "0", "--dir", t.TempDir()}, directives...)...)
		require.ErrorContains(t, err, want)
	}
}
