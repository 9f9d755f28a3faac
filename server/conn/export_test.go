//go:build integration

package conn

import "time"

// Execute executes input and returns all replies so far. The connection must not be served.
func (c *Conn) Execute(input []byte) string {
	for len(input) > 0 {
		n := copy(c.dec.Space(), input)
		c.dec.Fill(n)
		input = input[n:]
		c.run(time.Now())
	}
	return string(c.s.Reply.B)
}
