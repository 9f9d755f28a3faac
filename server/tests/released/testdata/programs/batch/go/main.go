// This program runs a batch as a user of release 0.7 does. Its arguments are a broker's address, and optionally a batch's ID.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	c := client.New(&redis.UniversalOptions{Addrs: os.Args[1:2]})
	defer c.Close()
	app := &task.App{Client: c}
	working, stop := context.WithCancel(ctx)

	resize := task.New[struct{}]("resize", task.Queue("images"))
	resize.Register(app, func(context.Context, struct{}) error {
		fmt.Println("resize")
		return nil
	})
	notify := task.New[struct{}]("notify", task.Queue("images"))
	notify.Register(app, func(ctx context.Context, _ struct{}) error {
		counts := task.Current(ctx).Counts
		fmt.Println("notify:", counts.Done, "of", counts.Total)
		stop()
		return nil
	})

	var batch *task.BatchHandle
	if len(os.Args) > 2 {
		batch = app.BatchHandle(os.Args[2])
	} else {
		batch = must(app.Batch(ctx, []task.Call{resize.Call(struct{}{}), resize.Call(struct{}{})}, notify.Call(struct{}{})))
	}
	must(0, app.Worker().Run(working))
	fmt.Println("batch:", must(batch.Wait(ctx)).Done, "done")
}
