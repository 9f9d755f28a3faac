package tlsgate

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const timeout = 5 * time.Second

// fixture is a server with one processor, and its key.
type fixture struct {
	*Server
	crypto.Signer
	t          *testing.T
	signatures atomic.Int64
}

func newFixture(t *testing.T) *fixture {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	require.NoError(t, err)
	f := &fixture{Signer: private, t: t}
	config := &tls.Config{
		Certificates:     []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: f}},
		CurvePreferences: []tls.CurveID{tls.CurveP256}, // a client of TLS 1.3 must send a second hello
	}
	f.Server = NewServer(func() *tls.Config { return config })
	f.turns.procs = func() int { return 1 }
	return f
}

// Sign implements crypto.Signer.
func (f *fixture) Sign(random io.Reader, digest []byte, o crypto.SignerOpts) ([]byte, error) {
	f.turns.mu.Lock()
	assert.Equal(f.t, 1, f.turns.running, "a signature needs a turn")
	f.turns.mu.Unlock()
	f.signatures.Add(1)
	return f.Signer.Sign(random, digest, o)
}

// serve runs the server's side of a handshake, and then discards the input.
func (f *fixture) serve(nc net.Conn, timeout time.Duration) <-chan error {
	result := make(chan error, 1)
	go func() {
		defer nc.Close()
		tc := f.Accept(nc)
		err := Run(f.t.Context(), tc, timeout)
		result <- err
		if err == nil {
			_, _ = io.Copy(io.Discard, tc)
		}
	}()
	return result
}

func clientOf(nc net.Conn, version uint16) *tls.Conn {
	return tls.Client(nc, &tls.Config{InsecureSkipVerify: true, MaxVersion: version})
}

// stalling is a client's connection that stops after some reads and writes.
type stalling struct {
	net.Conn
	left int
}

func (c *stalling) Read(b []byte) (int, error) { return c.try(c.Conn.Read, b) }

func (c *stalling) Write(b []byte) (int, error) { return c.try(c.Conn.Write, b) }

func (c *stalling) try(transfer func([]byte) (int, error), b []byte) (int, error) {
	c.left--
	if c.left < 0 {
		return 0, io.ErrNoProgress
	}
	return transfer(b)
}

// A pipe has no buffer, so the server waits in its writes, too.
func TestStalledClientsHoldUpNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		began := time.Now()
		var stalled []<-chan error
		for steps := range 3 {
			ours, theirs := net.Pipe()
			stalled = append(stalled, f.serve(ours, timeout))
			require.Error(t, clientOf(&stalling{theirs, steps}, tls.VersionTLS12).Handshake())
		}
		ours, theirs := net.Pipe()
		defer theirs.Close()
		served := f.serve(ours, timeout)
		require.NoError(t, clientOf(theirs, tls.VersionTLS12).Handshake())
		require.NoError(t, <-served)
		require.Zero(t, time.Since(began))
		for _, result := range stalled {
			require.ErrorIs(t, <-result, os.ErrDeadlineExceeded)
		}
		require.Equal(t, timeout, time.Since(began))
	})
}

func TestWaitingForATurnIsNotTheClientsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		go compute(t.Context(), &f.turns, 2*timeout, stays)
		synctest.Wait()
		ours, theirs := net.Pipe()
		defer theirs.Close()
		served := f.serve(ours, timeout)
		client := clientOf(theirs, tls.VersionTLS12)
		require.NoError(t, client.Handshake())
		require.NoError(t, <-served)
		time.Sleep(2 * totalTimeMax)
		_, err := client.Write([]byte("no deadline is left"))
		require.NoError(t, err)
	})
}
