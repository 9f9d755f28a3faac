// This program continues two tasks with steps, as a user of release 0.7 does. Its argument is the address of a broker.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

type order struct {
	Number int `json:"order"`
}

func fulfil(ctx context.Context, o order) error {
	charge, err := task.Step(ctx, "charge", func(context.Context) (string, error) { return "a second charge", nil })
	if err != nil {
		return err
	}
	fmt.Println("order", o.Number, "has", charge)
	if o.Number == 1 {
		if err := task.Sleep(ctx, "cool-off", time.Second); err != nil {
			return err
		}
	}
	return task.Do(ctx, "ship", func(context.Context) error {
		fmt.Println("order", o.Number, "is shipped")
		return nil
	})
}

func main() {
	c, err := client.FromURL("disqo://" + os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	app := &task.App{Client: c}
	working, stop := context.WithCancel(context.Background())
	ended := 0
	task.New[order]("fulfil", task.Queue("orders")).Register(app, func(ctx context.Context, o order) error {
		err := fulfil(ctx, o)
		ended++
		if ended == 2 {
			stop()
		}
		return err
	})
	w := app.Worker()
	w.Handlers = 1
	if err := w.Run(working); err != nil {
		log.Fatal(err)
	}
}
