//go:build integration

package session_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/session"
)

// The reply of EXEC is limited too. Otherwise a short transaction could ask for a very large reply.
func TestExecReplyIsLimited(t *testing.T) {
	t.Parallel()
	s := newSession(t, "--client-output-buffer-limit", "normal", "65536", "0", "0")
	for range 20 {
		s.do("addjob q " + strings.Repeat("x", 10_000) + " 0")
	}
	s.Out.Sent(len(s.Reply.B), 0)
	s.do("multi")
	for range 50 {
		s.do("qpeek q 20")
	}
	reply := s.do("exec")
	require.Less(t, len(reply), 2*65536+50*200)
	require.True(t, strings.HasPrefix(reply, "*50\r\n"))
	require.Equal(t, 49, strings.Count(reply, "-"+session.ErrExecFull+"\r\n"))
}

// A pause may end after Settle was called and before Deadline is called. Deadline then returns a time in the past, so
// that the connection calls Settle again.
func TestDeadlineAfterPauseHasEnded(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.PauseClients(-1)
	s.SetHalted() // Settle looked before the pause ended
	require.False(t, s.Deadline().IsZero(), "without a deadline, the connection would never call Settle")
	require.True(t, s.Settle())
}
