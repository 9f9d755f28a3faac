// Command shop is an example of an application with tasks. It runs a shop, its worker, a broker and some pretend customers in one
// process, and prints the address of the dashboard.
//
// Start with shop.go, which is the application. The other files only give it a world to run in.
package main

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := withBroker(ctx, run); err != nil {
		log.Fatal(err)
	}
}

// run runs the shop with the broker at addr, until ctx ends.
func run(ctx context.Context, addr string) error {
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}, ClientName: "shop"})
	defer func() { _ = c.Close() }()
	shop := NewShop(c)
	if err := shop.SetSchedules(ctx); err != nil && ctx.Err() == nil {
		return fmt.Errorf("setting the schedules: %w", err)
	}

	ctx, leave := context.WithCancel(ctx)
	var people sync.WaitGroup
	defer people.Wait()
	defer leave()
	people.Go(func() { pretendCustomers(ctx, shop) })
	people.Go(func() { pretendStaff(ctx, shop) })
	people.Go(func() { pretendOperator(ctx, c, shop.Worker().Queues, time.Hour) })

	// A real shop would run its workers in processes of their own.
	worker := shop.Worker()
	worker.StopTime = time.Second              // Ctrl-C does not wait for a long report
	worker.Log = slog.New(slog.DiscardHandler) // the dashboard shows the failures
	return worker.RunUntilSignal(ctx)
}
