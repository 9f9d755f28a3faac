package disqotest

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// Start returns when the start is over. The start reads os.Stderr, which go test -json sets after TestMain has begun.
func TestStartIsOver(t *testing.T) {
	for range 10 {
		require.False(t, Start(t).server.Loading())
	}
	stderr := os.Stderr
	os.Stderr = os.Stdout // the race detector reports it if a broker still reads the variable
	os.Stderr = stderr
}
