//go:build integration

package top

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// If a broker does not reply, sample returns after the deadline or when the user quits.
func TestSilence(t *testing.T) {
	t.Parallel()
	_, b := silentServer(t)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := b.sample(ctx)
	require.ErrorContains(t, err, "timeout")

	l, b := silentServer(t)
	ctx, cancel = context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() {
		_, err := b.sample(ctx)
		done <- err
	}()
	nc, err := l.Accept()
	require.NoError(t, err)
	defer func() { _ = nc.Close() }()
	_, err = nc.Read(make([]byte, 100)) // the INFO command
	require.NoError(t, err)
	cancel()
	select {
	case err = <-done:
		require.Error(t, err)
	case <-time.After(sampleTimeout - time.Second):
		require.Fail(t, "still waiting")
	}
}
