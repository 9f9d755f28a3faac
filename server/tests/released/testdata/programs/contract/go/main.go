// This program stays at one address and checks a refusal, as a user of release 0.5 does. Its argument is that address.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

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
	c.NoDiscovery = true
	if _, err := c.Add(ctx, "paused", []byte("refused")); err != nil {
		fmt.Println("may have been added:", errors.Is(err, client.ErrUnanswered))
	}
	must(c.Add(ctx, "steps", []byte("first")))

	working, stop := context.WithCancel(ctx)
	w := client.Worker{Client: c, Queues: []string{"steps"}, Handle: func(ctx context.Context, j *client.Job) error {
		fmt.Println(string(j.Body))
		for range 2 {
			must(c.Add(ctx, "next", []byte("second"), j.Step("second")))
		}
		stop()
		return nil
	}}
	must(0, w.Run(working))
}
