package target

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARefusalSaysHowToFillAPausedQueue(t *testing.T) {
	require.ErrorContains(t, ReplyError("PAUSED Queue paused in input, try later"), "try later (PAUSE queue out bcast ")
}
