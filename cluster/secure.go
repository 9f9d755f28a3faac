package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/memberlist"

	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/cluster/tlsgate"
)

// ErrSecret says that a secret can be changed while a node runs, but not set or removed.
var ErrSecret = errors.New("cluster-secret can be changed while the node runs, but not set or taken away: that needs a restart")

// SetSecrets changes the secret of a running node. also is a second secret that the node accepts, or "". Links whose
// other side has shown a certificate of neither secret are renewed, see Options.Renew. They are closed when
// SetSecrets returns. It returns ErrSecret, or an error from making keys. It must not be called concurrently.
func (c *Cluster) SetSecrets(secret, also string) error {
	a, err := newCredentials(secret, also)
	if err == nil {
		err = c.setCredentials(a)
	}
	if err != nil {
		return err
	}
	if c.o.Renew != nil {
		c.o.Renew(func(nc net.Conn) bool {
			s, ok := nc.(*encryptedLink)
			return ok && !c.trusts(s.Conn)
		})
	}
	c.closeUntrustedLinks()
	return nil
}

// setCredentials makes gossip and new links use other credentials.
func (c *Cluster) setCredentials(a *credentials) error {
	c.restartMu.Lock()
	defer c.restartMu.Unlock()
	if (a.keys == nil) != (c.keyring == nil) {
		return ErrSecret
	}
	if c.keyring != nil {
		if err := c.setGossipKeys(a.keys); err != nil {
			return err
		}
	}
	c.creds.Store(a)
	return nil
}

// closeUntrustedLinks closes the links that are left and do not fit the current credentials.
func (c *Cluster) closeUntrustedLinks() {
	c.encryptedMu.Lock()
	links := slices.Collect(maps.Keys(c.encrypted))
	c.encryptedMu.Unlock()
	for _, s := range links {
		if !c.trusts(s.Conn) {
			_ = s.Close()
		}
	}
}

// trusts reports whether the certificate that the other side of a link has shown is still valid. With Options.Links,
// certificates are checked only when a link begins.
func (c *Cluster) trusts(t *tls.Conn) bool {
	links := c.creds.Load().links
	return c.o.Links != nil || links == nil || links.VerifyConnection(t.ConnectionState()) == nil
}

// trackLink registers a link after its TLS handshake. It returns an error if the secrets were changed during the
// handshake.
func (c *Cluster) trackLink(t *tls.Conn) (net.Conn, error) {
	s := &encryptedLink{t, c}
	c.encryptedMu.Lock()
	c.encrypted[s] = struct{}{}
	c.encryptedMu.Unlock()
	if !c.trusts(t) {
		_ = s.Close()
		return nil, fmt.Errorf("%w: it was changed meanwhile", errOtherSecret)
	}
	return s, nil
}

// setGossipKeys replaces the keys of gossip. During the change, old and new keys can decrypt.
func (c *Cluster) setGossipKeys(keys [][]byte) error {
	for _, k := range keys {
		if err := c.keyring.AddKey(k); err != nil {
			return err
		}
	}
	if err := c.keyring.UseKey(keys[0]); err != nil {
		return err
	}
	for _, k := range slices.Clone(c.keyring.GetKeys()) { // RemoveKey shifts the keyring's own slice
		if !slices.ContainsFunc(keys, func(have []byte) bool { return bytes.Equal(have, k) }) {
			if err := c.keyring.RemoveKey(k); err != nil {
				return err
			}
		}
	}
	return nil
}

// newKeyring returns the keys in memberlist's form, or nil if there are none.
func newKeyring(keys [][]byte) (*memberlist.Keyring, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	return memberlist.NewKeyring(keys, keys[0])
}

// linkTLS returns the TLS configuration of links, or nil if links are not encrypted.
func (c *Cluster) linkTLS() *tls.Config {
	if c.o.Links != nil {
		return c.o.Links()
	}
	return c.creds.Load().links
}

// encryptDialled encrypts a link that this node has opened. After that, the other side is known to be a node of the
// cluster.
func (c *Cluster) encryptDialled(ctx context.Context, nc net.Conn) (net.Conn, error) {
	config := c.linkTLS()
	if config == nil {
		return nc, nil
	}
	t := tls.Client(nc, config)
	if err := t.HandshakeContext(ctx); err != nil {
		_ = nc.Close()
		return nil, fmt.Errorf("%s: no encrypted link: %w", nc.RemoteAddr(), err)
	}
	return c.trackLink(t)
}

// encryptAccepted does the same for a connection that was opened by the other side and begins like a link.
func (c *Cluster) encryptAccepted(ctx context.Context, nc net.Conn, first byte) (net.Conn, error) {
	config := c.linkTLS()
	switch {
	case config == nil && first == byteLink:
		return nc, nil
	case config == nil:
		return nil, errEncrypted
	case first == byteLink:
		return nil, errNotEncrypted
	}
	t := c.linkServer.Accept(nc)
	if err := tlsgate.Run(ctx, t, c.bus.firstBytesTime); err != nil {
		if isInterrupted(err) {
			return nil, err // the other side did not finish a handshake
		}
		return nil, fmt.Errorf("%w: %w", errOtherSecret, err)
	}
	return c.trackLink(t)
}

// isInterrupted reports whether a handshake has failed because its connection ended, broke or timed out.
func isInterrupted(err error) bool {
	ended := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	timedOut := errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded)
	return ended || timedOut || errors.As(err, new(*os.SyscallError))
}

// Reasons to refuse a link.
var (
	errEncrypted    = errors.New("a node with a cluster-secret tried to talk to this one, which has none")
	errNotEncrypted = errors.New("a node without the cluster-secret tried to talk to this one")
	errOtherSecret  = errors.New("a node with another cluster-secret tried to talk to this one")
)

// reportRefused counts and logs a refused link. admission.Lines limits the log.
func (c *Cluster) reportRefused(nc net.Conn, err error) {
	for _, known := range []error{errEncrypted, errNotEncrypted, errOtherSecret} {
		if errors.Is(err, known) {
			c.refused.Add(1)
			host := admission.Host(nc.RemoteAddr()).String()
			args := []any{"from", host}
			if why, ok := strings.CutPrefix(err.Error(), known.Error()+": "); ok {
				args = append(args, "error", why)
			}
			c.lines.Say(slog.LevelWarn, admission.Unknown(host), "cluster: "+known.Error()+adviceSameCluster, args...)
		}
	}
}

// Refused returns how often a host without the cluster's secret or name tried to talk to this node.
func (c *Cluster) Refused() int64 { return c.refused.Load() }

// encryptedLink is an encrypted link. Close closes the TCP connection directly, because TLS would wait up to seconds
// to send its close message.
type encryptedLink struct {
	*tls.Conn
	cluster *Cluster // tracks the link until Close
}

// Close implements net.Conn.
func (s *encryptedLink) Close() error {
	s.cluster.encryptedMu.Lock()
	delete(s.cluster.encrypted, s)
	s.cluster.encryptedMu.Unlock()
	return s.NetConn().Close()
}

// Read implements net.Conn.
func (s *encryptedLink) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	return n, err
}
