// This program uses jobs as a user of release 0.7 does. Its argument is the address of a broker.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
)

const deliveries = 11

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	c := client.New(&redis.UniversalOptions{Addrs: os.Args[1:]})
	defer c.Close()
	c.NoDiscovery = true
	ok := must(c.Add(ctx, "mail", []byte("ok"), client.Unique("k", time.Minute), client.Priority(1), client.Retry(time.Minute)))
	fmt.Println("one job for a key:", ok == must(c.Add(ctx, "mail", []byte("again"), client.Unique("k", 0))))
	ids := must(c.AddBatch(ctx, "mail", [][]byte{[]byte("fails"), []byte("postponed"), []byte("buried"), []byte("first")}, client.MaxTries(3)))
	if _, err := c.Add(ctx, "paused", nil); errors.Is(err, client.ErrPaused) && !errors.Is(err, client.ErrUnanswered) {
		fmt.Println("refused: paused")
	}
	must(0, c.Schedule(ctx, "yearly", "@yearly", "reports", []byte("run"), client.CatchUp()))
	must(c.Add(ctx, "accounts", []byte("open"), client.Group("ann")))

	must(c.Add(ctx, "mail", []byte("old"), client.Replace("page"), client.Delay(10*time.Minute), client.MaxDelay(100*time.Minute)))
	latest := must(c.Add(ctx, "mail", []byte("new"), client.Replace("page")))
	fmt.Println("found the new job:", must(c.Find(ctx, "mail", "page")) == latest)
	must(c.Add(ctx, "mail", []byte("unwanted"), client.Unique("other", 0)))
	fmt.Println("cancelled by key:", must(c.CancelKey(ctx, "mail", "other")))

	working, stop := context.WithCancel(ctx)
	seen := map[string]int{}
	left := deliveries
	handle := func(ctx context.Context, j *client.Job) error {
		body := string(j.Body)
		fmt.Println(body, "after", j.Tries, "failures")
		left--
		if left == 0 {
			stop()
		}
		seen[body]++
		switch fmt.Sprint(body, " ", seen[body]) {
		case "ok 1":
			j.Progress("42%")
			j.SetResult([]byte("12 pages"))
			must(c.Add(ctx, "next", []byte("second"), j.Step("second")))
		case "fails 1":
			return errors.New("busy")
		case "postponed 1":
			return client.Postpone(0)
		case "buried 1":
			return client.Bury(errors.New("broken"))
		case "first 1":
			j.SetBody([]byte("changed"))
			return client.Yield(time.Second)
		case "changed 1":
			return client.Fail(errors.New("no such user"))
		case "open 1":
			return client.PostponeGroup(time.Second)
		}
		return nil
	}
	w := client.Worker{Client: c, Queues: []string{"mail", "accounts"}, Handlers: 1, Held: true, TimeLimit: time.Minute, Handle: handle}
	must(0, w.Run(working))

	outcome := must(c.WaitResult(ctx, ok))
	fmt.Printf("%s: %s\n", outcome.Status, outcome.Result)
	fmt.Println("buried:", must(c.Wait(ctx, ids[2])))
	fmt.Println("failed:", must(c.Wait(ctx, ids[3])))
	fmt.Println("cancelled when done:", must(c.Cancel(ctx, latest)))
}
