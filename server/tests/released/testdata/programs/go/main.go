// This program uses the client package as a user of a release does. Its argument is the address of a broker.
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
	first := must(c.Add(ctx, "mail", []byte("ok"), client.Unique("k", time.Minute), client.Priority(1), client.Retry(time.Minute)))
	fmt.Println("one job for a key:", first == must(c.Add(ctx, "mail", []byte("again"), client.Unique("k", 0))))
	ids := must(c.AddBatch(ctx, "mail", [][]byte{[]byte("fails"), []byte("postponed"), []byte("buried"), []byte("last")}, client.MaxTries(3)))
	if _, err := c.Add(ctx, "paused", nil); errors.Is(err, client.ErrPaused) {
		fmt.Println("refused: paused")
	}
	must(0, c.Schedule(ctx, "yearly", "@yearly", "reports", []byte("run"), client.CatchUp()))

	working, stop := context.WithCancel(ctx)
	seen := map[string]int{}
	w := client.Worker{Client: c, Queues: []string{"mail"}, Held: true, Handle: func(_ context.Context, j *client.Job) error {
		body := string(j.Body)
		fmt.Println(body, "after", j.Tries, "failures")
		seen[body]++
		switch {
		case body == "fails" && seen[body] == 1:
			return errors.New("busy")
		case body == "postponed" && seen[body] == 1:
			return client.Postpone(0)
		case body == "buried":
			return client.Bury(errors.New("broken"))
		case body == "last":
			stop()
		}
		return nil
	}}
	must(0, w.Run(working))
	if outcome := must(c.Wait(ctx, ids[2])); outcome != client.Dead {
		log.Fatal("the buried job is ", outcome)
	}
}
