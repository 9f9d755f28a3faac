// This program repeats and fails a job as a user of release 0.4 does. Its argument is the address of a broker.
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
	first := must(c.Add(ctx, "steps", []byte("first"), client.Keep(time.Hour)))
	must(c.Add(ctx, "steps", []byte("follow-up"), client.FollowUp()))

	working, stop := context.WithCancel(ctx)
	w := client.Worker{Client: c, Queues: []string{"steps"}, Handle: func(_ context.Context, j *client.Job) error {
		fmt.Println(string(j.Body), "after", j.Kicks, "kicks")
		switch string(j.Body) {
		case "first":
			j.SetBody([]byte("changed"))
			return client.Yield(time.Second)
		case "changed":
			stop()
			return client.Fail(errors.New("no such user"))
		}
		return nil
	}}
	must(0, w.Run(working))
	fmt.Println(must(c.WaitResult(ctx, first)).Status)
}
