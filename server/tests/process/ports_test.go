package process

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFreePortStaysReservedWithoutABroker(t *testing.T) {
	t.Parallel()
	require.False(t, reserve(FreePort()))
}
