package task_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/disqo/disqo/client/task"
)

func ExampleStep() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	app := newApp()
	defer app.Client.Close()

	type Order struct{ ID int }
	fulfil := task.New[Order]("fulfil")
	fulfil.Register(app, func(ctx context.Context, o Order) error {
		payment, err := task.Step(ctx, "charge", func(context.Context) (string, error) {
			fmt.Println("charging order", o.ID) // give task.IdempotencyKey(ctx, "charge") to the payment gateway
			return "ch_1", nil
		})
		if err != nil {
			return err
		}
		if err := task.Sleep(ctx, "cool-off", time.Second); err != nil {
			return err // the function runs again in a second, and skips the charge
		}
		return task.Do(ctx, "review", func(context.Context) error {
			fmt.Println("asking for a review of", payment)
			stop()
			return nil
		})
	})
	_, err := fulfil.Enqueue(ctx, app, Order{ID: 7})
	check(err)
	check(app.Worker().Run(ctx))
	// Output:
	// charging order 7
	// asking for a review of ch_1
}

func ExampleNewCursor() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	app := newApp()
	defer app.Client.Close()

	type Site struct{ Pages int }
	crawl := task.New[Site]("crawl")
	crawl.Register(app, func(ctx context.Context, s Site) error {
		next, err := task.NewCursor(ctx, "page", 0)
		if err != nil {
			return err
		}
		for page := next.Value(); page < s.Pages; page++ {
			if page == 2 && task.Current(ctx).Tries == 0 {
				return errors.New("the site is down") // the next try begins at this page
			}
			fmt.Println("page", page)
			if err := next.Set(ctx, page+1); err != nil {
				return err
			}
		}
		stop()
		return nil
	})
	_, err := crawl.Enqueue(ctx, app, Site{Pages: 3})
	check(err)
	check(app.Worker().Run(ctx))
	// Output:
	// page 0
	// page 1
	// page 2
}

func ExampleBatchStep() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	app := newApp()
	defer app.Client.Close()

	type Image struct{ ID int }
	type Album struct{ Images int }
	shrink := task.New[Image]("shrink")
	publish := task.New[Album]("publish")
	shrink.Register(app, func(context.Context, Image) error { return nil })
	publish.Register(app, func(ctx context.Context, a Album) error {
		counts, err := task.BatchStep(ctx, "shrink", func(context.Context) (calls []task.Call, err error) {
			for id := range a.Images {
				calls = append(calls, shrink.Call(Image{ID: id}))
			}
			return calls, nil
		})
		if err != nil {
			return err
		}
		fmt.Printf("%d of %d images are ready\n", counts.Done, counts.Total)
		stop()
		return nil
	})
	_, err := publish.Enqueue(ctx, app, Album{Images: 50})
	check(err)
	check(app.Worker().Run(ctx))
	// Output: 50 of 50 images are ready
}
