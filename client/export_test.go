package client

import "time"

// Each test with a worker would wait so long at its end.
func init() { fetchTime = 200 * time.Millisecond }

// Age lets the last question for the other nodes be so much older.
func (c *Client) Age(d time.Duration) {
	c.nodes.mu.Lock()
	defer c.nodes.mu.Unlock()
	for _, n := range c.nodes.list {
		if !n.listAt.IsZero() {
			n.listAt = n.listAt.Add(-d)
		}
	}
}
