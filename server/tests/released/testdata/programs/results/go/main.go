// This program uses groups and results as a user of release 0.3 does. Its argument is the address of a broker.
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
	ids := must(c.AddBatch(ctx, "accounts", [][]byte{[]byte("open"), []byte("charge")}, client.Group("ann"), client.Keep(time.Hour)))

	working, stop := context.WithCancel(ctx)
	postponed := false
	w := client.Worker{Client: c, Queues: []string{"accounts"}, Handle: func(ctx context.Context, j *client.Job) error {
		fmt.Println(string(j.Body), "for", must(j.Group(ctx)))
		switch {
		case !postponed:
			postponed = true
			return client.PostponeGroup(time.Second)
		case string(j.Body) == "open":
			j.SetResult([]byte("account 7"))
			return nil
		}
		stop()
		return client.Bury(errors.New("no money"))
	}}
	must(0, w.Run(working))
	opened, charged := must(c.WaitResult(ctx, ids[0])), must(c.WaitResult(ctx, ids[1]))
	fmt.Printf("%s: %s\n%s: %s\n", opened.Status, opened.Result, charged.Status, charged.Reason)
}
