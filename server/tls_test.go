package server_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// startTLS starts a broker with a TLS port, and returns the address of this port.
func startTLS(t *testing.T, ca *servertest.Authority, directives ...string) (srv *servertest.Server, addr string) {
	t.Helper()
	cert, key := ca.Issue("broker")
	srv = servertest.Start(t, append([]string{"--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key}, directives...)...)
	return srv, "127.0.0.1:" + srv.Dial(t).Info("server", "tls_port")
}

func TestTLS(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	srv, addr := startTLS(t, ca, "--requirepass", "")
	c := servertest.DialTLS(t, addr, ca.Client(""))
	job := c.Job("q", "body")
	require.Contains(t, srv.Dial(t).Do("SHOW", job), "body", "both ports belong to the same broker")
	require.Contains(t, c.Do("GETJOB", "FROM", "q"), job)
	require.Contains(t, c.Do("CLIENT", "LIST"), " fd=")
	require.NotContains(t, c.Do("CLIENT", "LIST"), "fd=-1")

	_, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: ca.Pool, MaxVersion: tls.VersionTLS11, MinVersion: tls.VersionTLS10})
	require.ErrorContains(t, err, "protocol version")
	old := ca.Client("")
	old.MaxVersion = tls.VersionTLS12
	require.Equal(t, pong, servertest.DialTLS(t, addr, old).Do("PING"))

	plain := servertest.Dial(t, addr)
	plain.Send("PING\r\n")
	reply, err := io.ReadAll(plain.Conn)
	require.NoError(t, err)
	require.NotContains(t, string(reply), "PONG")
}

// A client learns ports that it can use: those for TLS if it uses TLS itself.
func TestHelloOverTLS(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	srv, addr := startTLS(t, ca)
	other, otherAddr := startTLS(t, ca)
	servertest.Join(t, srv, other)
	ports := func(c *servertest.Client) (list []string) {
		for _, node := range decode(t, c.Do("HELLO")).([]any)[2:] {
			list = append(list, "127.0.0.1:"+node.([]any)[2].(string))
		}
		return list
	}
	require.ElementsMatch(t, []string{addr, otherAddr}, ports(servertest.DialTLS(t, addr, ca.Client(""))))
	require.ElementsMatch(t, []string{srv.Addr, other.Addr}, ports(srv.Dial(t)))
}

// If port and tls-port are the same, the port accepts only TLS.
func TestTLSOnly(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	cert, key := ca.Issue("broker")
	port := strconv.Itoa(process.FreePort())
	srv := servertest.Start(t, "--port", port, "--cluster-port", "any", "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key)
	require.Equal(t, pong, servertest.DialTLS(t, srv.Addr, ca.Client("")).Do("PING"))
	require.Len(t, srv.Broker.Addrs(), 1)
}

func TestClientCertificates(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	other := servertest.NewAuthority(t)
	untrusted := other.Client("client")
	untrusted.RootCAs = ca.Pool
	for _, row := range []struct {
		auth                     string
		without, with, untrusted bool
	}{{"no", true, true, true}, {"optional", true, true, false}, {"yes", false, true, false}} {
		_, addr := startTLS(t, ca, "--tls-auth-clients", row.auth, "--tls-ca-cert-file", ca.File)
		for who, config := range map[string]*tls.Config{"without": ca.Client(""), "with": ca.Client("client"), "untrusted": untrusted} {
			want := map[string]bool{"without": row.without, "with": row.with, "untrusted": row.untrusted}[who]
			nc, err := tls.Dial("tcp", addr, config)
			reply := make([]byte, 7)
			if err == nil {
				_, err = io.WriteString(nc, "PING\r\n")
				require.NoError(t, err)
				_, err = io.ReadFull(nc, reply)
				_ = nc.Close()
			}
			require.Equal(t, want, err == nil && string(reply) == pong, "tls-auth-clients %s, certificate %s: %v", row.auth, who, err)
		}
	}
}

func TestTLSNeedsFiles(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	cert, key := ca.Issue("broker")
	for want, directives := range map[string][]string{
		"tls-port needs tls-cert-file and tls-key-file": {"--tls-port", "any", "--tls-cert-file", cert},
		"tls-auth-clients yes needs tls-ca-cert-file":   {"--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "yes"},
		"no such file or directory":                     {"--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key + "x"},
	} {
		_, err := newBroker(t, nil, append([]string{"--bind", "127.0.0.1", "--port", "any", "--dir", t.TempDir()}, directives...)...)
		require.ErrorContains(t, err, want)
	}
}

// A renewed certificate is used without a restart. Existing connections stay open.
func TestCertificateIsRenewed(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	_, addr := startTLS(t, ca)
	serial := func() string {
		c := servertest.DialTLS(t, addr, ca.Client(""))
		defer func() { _ = c.Conn.Close() }()
		require.Equal(t, pong, c.Do("PING"))
		return c.Conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	before := serial()
	there := servertest.DialTLS(t, addr, ca.Client(""))
	cert, key := ca.Issue("broker")
	later := time.Now().Add(time.Hour)
	require.NoError(t, os.Chtimes(cert, later, later))
	require.NoError(t, os.Chtimes(key, later, later))
	servertest.Until(t, "the new certificate is used", waitLimit, func() bool { return serial() != before })
	require.Equal(t, pong, there.Do("PING"))
}

// A resumed session needs no signature. It outlives a renewal of the certificate, but not the CA of the client's certificate.
func TestSessionsAreResumed(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		servertest.RunVirtual(t, tls.VersionName(version), func(t *testing.T) {
			ca := servertest.NewAuthority(t)
			cert, key := ca.Issue("broker")
			srv := servertest.Start(t, "--tls-port", "7712", "--sentinel-port", "26379", "--tls-cert-file", cert, "--tls-key-file", key,
				"--tls-auth-clients", "yes", "--tls-ca-cert-file", ca.File)
			config := ca.Client("client")
			config.ServerName = "localhost"
			config.MaxVersion = version
			config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
			connect := func(port string) string {
				nc, err := servertest.Connect(t.Context(), t, srv.IP().String()+":"+port)
				require.NoError(t, err)
				tc := tls.Client(nc, config)
				defer tc.Close()
				_, _ = io.WriteString(tc, "PING\r\n") // if this fails, so does the read
				if _, err := io.ReadFull(tc, make([]byte, len(pong))); err != nil {
					return "refused"
				}
				return fmt.Sprint("resumed: ", tc.ConnectionState().DidResume)
			}
			changed := func(file string) {
				time.Sleep(2 * time.Second)
				require.NoError(t, os.Chtimes(file, time.Now(), time.Now()))
			}
			require.Equal(t, "resumed: false", connect("7712"))
			require.Equal(t, "resumed: true", connect("7712"))
			require.Equal(t, "resumed: true", connect("26379"))

			ca.Issue("broker")
			changed(cert)
			require.Equal(t, "resumed: true", connect("7712"))
			require.True(t, srv.Log.Has("the TLS certificates were read again"))

			require.NoError(t, os.Rename(servertest.NewAuthority(t).File, ca.File))
			changed(ca.File)
			require.Equal(t, "refused", connect("7712"))
		})
	}
}

// A client that disconnects while it waits does not get a job, also over TLS.
func TestDisconnectedTLSClientGetsNoJob(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	srv, addr := startTLS(t, ca)
	root := srv.Dial(t)
	c := servertest.DialTLS(t, addr, ca.Client(""))
	c.Send(string(servertest.Command("GETJOB", "FROM", "q")))
	servertest.Until(t, "the client waits", waitLimit, func() bool { return root.Info("clients", "blocked_clients") == "1" })
	require.NoError(t, c.Conn.(*tls.Conn).NetConn().Close())
	servertest.Until(t, "the client is gone", waitLimit, func() bool { return root.Info("clients", "blocked_clients") == "0" })
	id := root.Job("q", "body")
	require.Contains(t, root.Do("SHOW", id), "queued")

	second := servertest.DialTLS(t, addr, ca.Client(""))
	second.Send(string(servertest.Command("ADDJOB", "q", "last", "0")))
	require.NoError(t, second.Conn.(*tls.Conn).CloseWrite())
	require.Contains(t, second.Raw(), "+D-")
}

// Over TLS, too, a client may send a pipeline before AUTH and gets all replies.
func TestPipelineBeforeAuthOverTLS(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	cert, key := ca.Issue("broker")
	srv := servertest.Start(t, "--requirepass", "pw", "--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key)
	root := srv.Dial(t)
	require.Equal(t, ok, root.Do("AUTH", "pw"))
	for _, c := range []*servertest.Client{srv.Dial(t), servertest.DialTLS(t, "127.0.0.1:"+root.Info("server", "tls_port"), ca.Client(""))} {
		const n = 200
		c.Send(strings.Repeat("PING\r\n", n))
		for range n {
			require.Equal(t, "-NOAUTH Authentication required.\r\n", c.Raw())
		}
	}
}

func TestRefusedTLSClientGetsReason(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	srv, addr := startTLS(t, ca)
	root := srv.Dial(t)
	require.Equal(t, ok, root.Do("CONFIG", "SET", "maxclients", "1"))
	c := servertest.DialTLS(t, addr, ca.Client(""))
	require.Equal(t, "-ERR max number of clients reached\r\n", c.Raw())
	c.Closed()
	require.Equal(t, pong, root.Do("PING"))
	require.Equal(t, fmt.Sprint(1), root.Info("stats", "rejected_connections"))
}

// The time for AUTH starts after the TLS handshake, however long that takes.
func TestAuthTimeoutStartsAfterHandshake(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		ca := servertest.NewAuthority(t)
		cert, key := ca.Issue("broker")
		srv := servertest.Start(t, "--requirepass", "pw", "--auth-timeout", "1", "--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key)
		root := srv.Dial(t)
		require.Equal(t, ok, root.Do("AUTH", "pw"))
		nc, err := servertest.Connect(t.Context(), t, srv.IP().String()+":"+root.Info("server", "tls_port"))
		require.NoError(t, err)
		time.Sleep(1200 * time.Millisecond) // like a client with a slow network
		config := ca.Client("")
		config.ServerName = "localhost"
		tc := tls.Client(nc, config)
		defer tc.Close()
		_, err = io.WriteString(tc, "AUTH pw\r\n")
		require.NoError(t, err)
		reply := make([]byte, len(ok))
		_, err = io.ReadFull(tc, reply)
		require.NoError(t, err)
		require.Equal(t, ok, string(reply))
	})
}

// A broker that stops does not wait for TLS handshakes.
func TestStopDuringHandshake(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		ca := servertest.NewAuthority(t)
		cert, key := ca.Issue("broker")
		srv := servertest.Start(t, "--tls-port", "7712", "--tls-cert-file", cert, "--tls-key-file", key)
		root := srv.Dial(t)
		nc, err := servertest.Connect(t.Context(), t, srv.IP().String()+":7712")
		require.NoError(t, err)
		defer nc.Close()
		servertest.Until(t, "the client is connected", waitLimit, func() bool { return root.Info("clients", "connected_clients") == "2" })
		began := time.Now()
		srv.Broker.Shutdown()
		require.NoError(t, nc.SetReadDeadline(time.Now().Add(waitLimit)))
		_, err = nc.Read(make([]byte, 1))
		require.Error(t, err)
		require.Less(t, time.Since(began), time.Second, "the server must not wait for the handshake timeout of five seconds")
	})
}
