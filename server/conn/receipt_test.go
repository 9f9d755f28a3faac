package conn

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSkippedReceiptChecksAreBounded(t *testing.T) {
	t.Parallel()
	c := &Conn{confirmAt: askFirst}
	for range maxSkipped {
		require.False(t, c.wantsReceipt(askFirst-1))
		require.False(t, c.wantsReceipt(askFirst))
	}
	require.True(t, c.wantsReceipt(askFirst))

	c = &Conn{confirmAt: askFirst}
	require.True(t, c.wantsReceipt(askAlways))
}
