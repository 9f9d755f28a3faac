package client

import (
	"context"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// However a stop has begun, only a SIGINT that is no echo ends its wait.
func TestSignalsDuringStop(t *testing.T) {
	for name, first := range map[string]os.Signal{"SIGTERM": syscall.SIGTERM, "SIGINT": os.Interrupt, "context": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithCancelCause(t.Context())
				defer stop(nil)
				signals := make(chan os.Signal)
				hurried := make(chan bool, 1)
				go func() { hurried <- watchSignals(ctx, stop, signals, nil) }()
				time.Sleep(time.Hour)
				if first == nil {
					stop(nil)
				} else {
					signals <- first
				}
				synctest.Wait()
				require.Error(t, ctx.Err())

				time.Sleep(echoTime)
				signals <- os.Interrupt
				time.Sleep(time.Second)
				signals <- syscall.SIGTERM
				synctest.Wait()
				require.Empty(t, hurried)
				signals <- os.Interrupt
				require.True(t, <-hurried)
			})
		})
	}
}
