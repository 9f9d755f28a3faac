package client

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSessionKeepsItsConnectionAfterARefusal(t *testing.T) {
	t.Parallel()
	for answer, kept := range map[string]bool{
		"+OK\r\n":                                true,
		"-NOTSAFE a job has only one copy\r\n":   true,
		"-ERR max number of clients reached\r\n": false,
		"-DENIED protected mode\r\n":             false,
		"":                                       false,
	} {
		s := Session{conn: answering(t, answer)}
		ctx := withTimeout(t)
		_ = s.Use(ctx, nil, func(c *Conn) error {
			_, err := c.Ask(ctx, []string{"PING"})
			return err
		})
		require.Equal(t, kept, s.conn != nil, answer)
	}
}
