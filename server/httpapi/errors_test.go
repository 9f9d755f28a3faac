package httpapi

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/internal/fault"
)

func TestStatusOfErrorReplies(t *testing.T) {
	t.Parallel()
	for reply, want := range map[string]int{
		fault.Refusal("addjob", fault.Unanswered): http.StatusServiceUnavailable,
		fault.Refusal("lpush", fault.Unanswered):  http.StatusServiceUnavailable,
		string(fault.ErrLeaving):                  http.StatusServiceUnavailable,
		string(fault.ErrSyntax):                   http.StatusBadRequest,
	} {
		p := asProblem(Fault(reply))
		require.Equal(t, want, p.status, reply)
		require.EqualError(t, p, reply)
	}
}
