package process

import (
	"context"
	"strings"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
)

// AskTimeout is the time for connecting to a broker on this machine, and for one reply.
const AskTimeout = 5 * time.Second

// Ask sends a command over a new connection. It returns the reply, a string or an integer, as text.
func Ask(ctx context.Context, addr string, command ...string) (string, error) {
	c, err := respconn.Dial(ctx, addr, AskTimeout)
	if err != nil {
		return "", err
	}
	defer c.Close()
	return c.DoText(command...)
}

// hasLoaded returns an error if the broker does not reply to PING, or if it replies -LOADING.
func hasLoaded(ctx context.Context, addr string) error {
	_, err := Ask(ctx, addr, "PING")
	return err
}

// Accepts returns an error if the address accepts no connection. It is a Program.Serves for any protocol.
func Accepts(ctx context.Context, addr string) error {
	c, err := respconn.Dial(ctx, addr, AskTimeout)
	if err == nil {
		_ = c.Close()
	}
	return err
}

// Field returns the value of a field in INFO or CLUSTER INFO, or "" if it is missing.
func Field(info, name string) string {
	for line := range strings.Lines(info) {
		if k, v, ok := strings.Cut(strings.TrimSpace(line), ":"); ok && k == name {
			return v
		}
	}
	return ""
}
