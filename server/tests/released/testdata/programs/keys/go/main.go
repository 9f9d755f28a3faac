// This program replaces, finds and cancels jobs as a user of release 0.6 does. Its argument is the address of a broker.
package main

import (
	"context"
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
	must(c.Add(ctx, "index", []byte("old"), client.Replace("page"), client.Delay(10*time.Minute), client.MaxDelay(100*time.Minute)))
	latest := must(c.Add(ctx, "index", []byte("new"), client.Replace("page")))
	fmt.Println("found the new job:", must(c.Find(ctx, "index", "page")) == latest)
	must(c.Add(ctx, "index", []byte("unwanted"), client.Unique("other", 0)))
	fmt.Println("cancelled by key:", must(c.CancelKey(ctx, "index", "other")))

	working, stop := context.WithCancel(ctx)
	w := client.Worker{Client: c, Queues: []string{"index"}, TimeLimit: time.Minute, Handle: func(_ context.Context, j *client.Job) error {
		j.Progress("42%")
		fmt.Println(string(j.Body))
		stop()
		return nil
	}}
	must(0, w.Run(working))
	fmt.Println("cancelled when done:", must(c.Cancel(ctx, latest)))
}
