package queueing

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Released nodes send and read these bytes during an import.
func TestPinnedConfirmPresence(t *testing.T) {
	t.Parallel()
	require.Equal(t, []Probe{129, 131, 255}, []Probe{ConfirmPresence(1), ConfirmPresence(3), ConfirmPresence(1000)})
}
