package client

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// echoTime is how long after the start of a stop a SIGINT counts as the signal that began it. A launcher may forward the terminal's
// signal, and the application may end the context at the same one.
const echoTime = 50 * time.Millisecond

// RunUntilSignal is like [Worker.Run], but also stops on SIGTERM or SIGINT. A SIGINT during the stop, such as a second Ctrl-C, ends the
// wait: the handlers are cancelled, and their jobs go back after a second. A further SIGTERM changes nothing.
//
// It handles these signals only until it returns.
func (w *Worker) RunUntilSignal(ctx context.Context) error {
	signals := make(chan os.Signal, 8) // a burst of SIGTERM must leave room for a SIGINT
	signal.Notify(signals, syscall.SIGTERM, os.Interrupt)
	defer signal.Stop(signals)
	ctx, stop := context.WithCancelCause(ctx)
	hurry := make(chan struct{})
	returned := make(chan struct{})
	var watching sync.WaitGroup
	defer watching.Wait()
	defer close(returned)
	defer stop(nil)
	watching.Go(func() {
		if watchSignals(ctx, stop, signals, returned) {
			close(hurry)
		}
	})
	return w.run(ctx, stop, hurry)
}

// watchSignals begins the stop at the first signal. It returns true at a SIGINT during the stop, and false when returned is closed.
func watchSignals(ctx context.Context, stop context.CancelCauseFunc, signals <-chan os.Signal, returned <-chan struct{}) (hurry bool) {
	select {
	case s := <-signals:
		stop(fmt.Errorf("signal: %v", s))
	case <-ctx.Done():
	}
	began := time.Now()
	for {
		select {
		case s := <-signals:
			if s == os.Interrupt && time.Since(began) > echoTime {
				return true
			}
		case <-returned:
			return false
		}
	}
}
