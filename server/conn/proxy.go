package conn

import (
	"bytes"

	"github.com/disqo/disqo/server/session"
)

// TLS and HTTP close a connection that begins with a header of the PROXY protocol, but do not say why. The session
// recognizes one before RESP.

// beginsProxyHeader reports whether the first bytes of a connection are those of version 1 or 2. Five are enough, which is all
// that TLS shows.
func beginsProxyHeader(b []byte) bool {
	return bytes.HasPrefix(b, []byte("PROXY")) || bytes.HasPrefix(b, []byte("\r\n\r\n\x00"))
}

// Read implements net.Conn.
func (c *HTTP) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.begun.Swap(true) && beginsProxyHeader(b[:n]) {
		session.WarnOfProxy(c.b, c.RemoteAddr().String(), "HTTP")
	}
	return n, err
}
