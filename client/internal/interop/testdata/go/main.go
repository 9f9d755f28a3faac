// Command go is the driver for package task.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

type echoArgs struct {
	Text   string `json:"text"`
	Number int64  `json:"number"`
}

type childArgs struct {
	N int `json:"n"`
}

var (
	defaults = []task.Option{task.Queue(os.Args[2]), task.Retry(3 * time.Second), task.Keep(time.Hour)}
	echo     = task.New[echoArgs]("echo", defaults...)
	child    = task.New[childArgs]("child", defaults...)
	report   = task.New[struct{}]("report", defaults...)
)

type fromKey struct{}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	app := &task.App{Client: client.New(&redis.UniversalOptions{Addrs: strings.Split(os.Args[1], ",")})}
	app.OnEnqueue = append(app.OnEnqueue, func(ctx context.Context, m *task.Message, next func(context.Context) error) error {
		m.Headers["from"] = "go"
		return next(ctx)
	})
	app.OnRun = append(app.OnRun, func(ctx context.Context, m *task.Message, next func(context.Context) error) error {
		return next(context.WithValue(ctx, fromKey{}, m.Headers["from"]))
	})
	switch argument := os.Args[len(os.Args)-1]; os.Args[3] {
	case "work":
		register(app)
		registerSteps(app)
		check(app.Worker().Run(ctx))
	case "echo":
		h, err := echo.Enqueue(ctx, app, echoArgs{argument, 1<<53 - 1})
		check(err)
		var result json.RawMessage
		check(h.Wait(ctx, &result))
		fmt.Println(string(result))
	case "batch":
		size, err := strconv.Atoi(argument)
		check(err)
		var calls []task.Call
		for n := range size {
			calls = append(calls, child.Call(childArgs{n}))
		}
		b, err := app.Batch(ctx, calls, report.Call(struct{}{}))
		check(err)
		fmt.Println(b.ID)
	case "wait":
		counts, err := app.BatchHandle(argument).Wait(ctx)
		check(err)
		check(json.NewEncoder(os.Stdout).Encode(counts))
	case "apply":
		app.Name = os.Args[2]
		child.Periodic(app, argument, "0 5 * * * Europe/Amsterdam", childArgs{2})
		removed, err := app.Apply(ctx)
		check(err)
		fmt.Println(strings.Join(removed, " "))
	}
}

func register(app *task.App) {
	echo.Register(app, func(ctx context.Context, args echoArgs) error {
		return task.Current(ctx).SetResult(map[string]any{"text": args.Text, "number": args.Number, "from": ctx.Value(fromKey{}), "by": "go"})
	})
	child.Register(app, func(ctx context.Context, args childArgs) error {
		if args.N%100 == 0 {
			return client.Bury(errors.New("corrupt"))
		}
		if args.N%100 == 1 && task.Current(ctx).Tries == 0 {
			return errors.New("busy")
		}
		fmt.Println("child", args.N)
		return nil
	})
	report.Register(app, func(ctx context.Context, _ struct{}) error {
		c := task.Current(ctx).Counts
		fmt.Println("report", c.Total, c.Done, c.Dead, c.Unknown)
		return nil
	})
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
