package main

// This file is the application: its tasks, the code that enqueues them, and the code that runs them.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

// The arguments of the tasks travel as JSON.
type (
	Order struct {
		ID    int    `json:"order"`
		Email string `json:"email"`
		Cents int    `json:"cents"`
	}
	Cart struct {
		Email string `json:"email"`
	}
	Product struct {
		ID int `json:"product"`
	}
	Photo struct {
		Product int `json:"product"`
		Number  int `json:"number"`
	}
	Report struct {
		Days int `json:"days"`
	}
)

// A task has a name, a type of arguments and default options. Without Backoff, it waits 1, 2, 4 and so on seconds between its tries.
var (
	FulfilOrder = task.New[Order]("fulfil_order", task.Queue("payments"), task.MaxTries(10), task.Backoff(2*time.Second, 20*time.Second),
		task.TimeLimit(30*time.Second), task.Keep(10*time.Minute))
	SendReceipt    = task.New[Order]("send_receipt", task.Queue("mail"), task.MaxTries(3))
	SendReminder   = task.New[Cart]("send_reminder", task.Queue("reminders"), task.MaxTries(3))
	Reindex        = task.New[Product]("reindex", task.Queue("search"), task.MaxTries(5))
	ResizePhoto    = task.New[Photo]("resize_photo", task.Queue("photos"), task.MaxTries(2))
	PublishProduct = task.New[Product]("publish_product", task.Queue("catalogue"), task.MaxTries(5), task.Keep(time.Hour))
	SalesReport    = task.New[Report]("sales_report", task.Queue("reports"), task.MaxTries(3), task.Keep(time.Hour))
)

// Shop has a method for each thing that people do in the shop. A web server would call them from its handlers.
type Shop struct{ app *task.App }

// NewShop connects each task with the function that runs it.
func NewShop(c *client.Client) *Shop {
	s := &Shop{app: &task.App{Client: c}}
	FulfilOrder.Register(s.app, s.fulfilOrder)
	SendReceipt.Register(s.app, func(ctx context.Context, o Order) error { return sendMail(ctx, o.Email) })
	SendReminder.Register(s.app, func(ctx context.Context, c Cart) error { return sendMail(ctx, c.Email) })
	Reindex.Register(s.app, updateIndex)
	ResizePhoto.Register(s.app, resize)
	PublishProduct.Register(s.app, publishProduct)
	SalesReport.Register(s.app, salesReport)
	return s
}

// Worker returns a worker for all tasks of the shop.
func (s *Shop) Worker() *client.Worker { return s.app.Worker() }

// SetSchedules can run at every start, because a schedule replaces the one with the same name.
func (s *Shop) SetSchedules(ctx context.Context) error {
	return errors.Join(
		SalesReport.Schedule(ctx, s.app, "recent-sales", "@every 30s", Report{Days: 30}),
		SalesReport.Schedule(ctx, s.app, "nightly-sales", "30 3 * * *", Report{Days: 365}),
	)
}

// AddToCart reminds the customer of the cart in a minute. If a reminder is already waiting, Replace moves it.
func (s *Shop) AddToCart(ctx context.Context, c Cart) error {
	_, err := SendReminder.Enqueue(ctx, s.app, c, task.Replace("cart:"+c.Email), task.Delay(time.Minute))
	return err
}

// Checkout starts the order and cancels the reminder. Because of Unique, a double click enqueues it only once.
func (s *Shop) Checkout(ctx context.Context, o Order) error {
	if _, err := FulfilOrder.Enqueue(ctx, s.app, o, task.Unique(fmt.Sprint("order:", o.ID), 10*time.Minute)); err != nil {
		return err
	}
	_, err := SendReminder.Cancel(ctx, s.app, "cart:"+o.Email)
	return err
}

// EditProduct debounces: it reindexes the product 3 seconds after its last edit, and at most 20 seconds after the first.
func (s *Shop) EditProduct(ctx context.Context, p Product) error {
	key := fmt.Sprint("product:", p.ID)
	_, err := Reindex.Enqueue(ctx, s.app, p, task.Replace(key), task.Delay(3*time.Second), task.MaxDelay(20*time.Second))
	return err
}

// AddProduct resizes the photos of a product in a batch. When all of them have ended, the batch publishes the product.
func (s *Shop) AddProduct(ctx context.Context, p Product, photos int) error {
	var calls []task.Call
	for n := range photos {
		calls = append(calls, ResizePhoto.Call(Photo{Product: p.ID, Number: n + 1}))
	}
	_, err := s.app.Batch(ctx, calls, PublishProduct.Call(p))
	return err
}

// RequestReport starts a report now, in addition to the scheduled ones.
func (s *Shop) RequestReport(ctx context.Context, r Report) error {
	_, err := SalesReport.Enqueue(ctx, s.app, r)
	return err
}

// coolOff is the time between a payment and the request for a review. A real shop would wait for days.
const coolOff = 20 * time.Second

// fulfilOrder runs from its start after a failure and after its sleep, but skips the steps that have finished. A step can still run twice
// after a crash, so each one passes on an idempotency key.
func (s *Shop) fulfilOrder(ctx context.Context, o Order) error {
	payment, err := task.Step(ctx, "charge", func(ctx context.Context) (string, error) {
		return charge(ctx, task.IdempotencyKey(ctx, "charge"), o)
	})
	if errors.Is(err, errDeclined) {
		return client.Bury(err) // another try would not help, so the job is dead at once
	}
	if err != nil {
		return err // the task is retried
	}
	err = task.Do(ctx, "receipt", func(ctx context.Context) error {
		_, err := SendReceipt.Enqueue(ctx, s.app, o, task.Unique(task.IdempotencyKey(ctx, "receipt"), 10*time.Minute))
		return err
	})
	if err != nil {
		return err
	}
	if err := task.Sleep(ctx, "cool-off", coolOff); err != nil {
		return err // the worker is free for other tasks meanwhile
	}
	err = task.Do(ctx, "review", func(ctx context.Context) error {
		return askForReview(ctx, task.IdempotencyKey(ctx, "review"), o)
	})
	if err != nil {
		return err
	}
	return task.Current(ctx).SetResult(map[string]string{"payment": payment})
}

// publishProduct is the final task of a batch. It also runs if some photos have failed, and learns how many.
func publishProduct(ctx context.Context, p Product) error {
	run := task.Current(ctx)
	return run.SetResult(fmt.Sprintf("product %d has %d of %d photos", p.ID, run.Counts.Done, run.Counts.Total))
}

// tally is how far a report has got.
type tally struct {
	Days  int `json:"days"`
	Cents int `json:"cents"`
}

// salesReport takes long, so it reports its progress, and a cursor lets it go on after a deploy. If someone cancels it, ctx ends and
// readSales returns an error.
func salesReport(ctx context.Context, r Report) error {
	run := task.Current(ctx)
	cursor, err := task.NewCursor(ctx, "sales", tally{})
	if err != nil {
		return err
	}
	for sum := cursor.Value(); sum.Days < r.Days; sum = cursor.Value() {
		run.Progress(fmt.Sprintf("day %d of %d (%d%%)", sum.Days+1, r.Days, 100*sum.Days/r.Days))
		sales, err := readSales(ctx)
		if err != nil {
			return err
		}
		if err := cursor.Set(ctx, tally{Days: sum.Days + 1, Cents: sum.Cents + sales}); err != nil {
			return err
		}
	}
	return run.SetResult(map[string]int{"cents": cursor.Value().Cents})
}
