package task_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

// newApp returns an app for the broker at addr. The examples stop its worker when their tasks are done; a real worker runs until SIGTERM.
func newApp() *task.App {
	return &task.App{Client: client.New(&redis.UniversalOptions{Addrs: []string{addr}})}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func Example_debounce() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	app := newApp()
	defer app.Client.Close()

	type Page struct{ ID, Version int }
	reindex := task.New[Page]("reindex")
	reindex.Register(app, func(_ context.Context, p Page) error {
		fmt.Println("version", p.Version)
		stop()
		return nil
	})
	for version := range 3 {
		_, err := reindex.Enqueue(ctx, app, Page{7, version}, task.Replace("page 7"), task.Delay(time.Second), task.MaxDelay(time.Minute))
		check(err)
	}
	check(app.Worker().Run(ctx))
	// Output: version 2
}

func Example_reminder() {
	ctx := context.Background()
	app := newApp()
	defer app.Client.Close()

	type Reminder struct{ Order int }
	remind := task.New[Reminder]("remind")
	for _, days := range []int{1, 5} {
		_, err := remind.Enqueue(ctx, app, Reminder{Order: 7}, task.Replace("order 7"), task.At(time.Now().AddDate(0, 0, days)))
		check(err)
	}
	fmt.Println(remind.Cancel(ctx, app, "order 7"))
	fmt.Println(remind.Cancel(ctx, app, "order 7"))
	// Output:
	// true <nil>
	// false <nil>
}

func ExampleHandle_Wait() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	app := newApp()
	defer app.Client.Close()

	type Report struct{ Pages int }
	export := task.New[Report]("export", task.Keep(time.Hour))
	export.Register(app, func(ctx context.Context, r Report) error {
		for page := range r.Pages {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			task.Current(ctx).Progress(fmt.Sprintf("%d%%", 100*page/r.Pages))
		}
		return task.Current(ctx).SetResult("report.pdf")
	})
	h, err := export.Enqueue(ctx, app, Report{Pages: 500})
	check(err)
	go func() {
		defer stop()
		var file string
		check(h.Wait(ctx, &file))
		fmt.Println(file)
	}()
	check(app.Worker().Run(ctx))
	// Output: report.pdf
}

func ExampleApp_Batch() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	app := newApp()
	defer app.Client.Close()

	type Image struct{ ID int }
	type User struct{ Name string }
	resize := task.New[Image]("resize")
	notify := task.New[User]("notify")
	resize.Register(app, func(context.Context, Image) error { return nil })
	notify.Register(app, func(ctx context.Context, u User) error {
		counts := task.Current(ctx).Counts
		fmt.Printf("%s: %d of %d images are ready\n", u.Name, counts.Done, counts.Total)
		stop()
		return nil
	})

	var calls []task.Call
	for id := range 50 {
		calls = append(calls, resize.Call(Image{ID: id}))
	}
	_, err := app.Batch(ctx, calls, notify.Call(User{Name: "ann"}))
	check(err)
	check(app.Worker().Run(ctx))
	// Output: ann: 50 of 50 images are ready
}
