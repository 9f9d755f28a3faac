package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
)

// A complete worker. It runs until SIGTERM or SIGINT.
func Example() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}})
	defer c.Close()
	if _, err := c.Add(ctx, "mail", []byte("ann")); err != nil {
		log.Fatal(err)
	}

	w := client.Worker{Client: c, Queues: []string{"urgent", "mail"}, Handlers: 10, Handle: func(_ context.Context, j *client.Job) error {
		fmt.Printf("a mail to %s\n", j.Body)
		stop() // only in this example
		return nil
	}}
	if err := w.RunUntilSignal(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: a mail to ann
}

func ExampleClient_Add() {
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}})
	defer c.Close()
	id, err := c.Add(context.Background(), "reminders", []byte("call ann"),
		client.Delay(time.Hour), client.Retry(time.Minute), client.MaxTries(5), client.Backoff(time.Second, time.Hour))
	if errors.Is(err, client.ErrUnanswered) {
		fmt.Println("the job may have been added") // With client.Repeat(), Add tries another node instead.
	}
	fmt.Println(id != "", err)
	// Output: true <nil>
}

func ExampleClient_AddBatch() {
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}})
	defer c.Close()
	ids, err := c.AddBatch(context.Background(), "batch", [][]byte{[]byte("one"), []byte("two")}, client.Priority(10))
	fmt.Println(len(ids), err)
	// Output: 2 <nil>
}

// A burst of edits leaves one job with the last body. It runs 10 seconds after the last edit, or a minute after the first.
func ExampleReplace() {
	ctx := context.Background()
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}})
	defer c.Close()
	var last string
	for _, edit := range []string{"first", "second", "third"} {
		id, err := c.Add(ctx, "index", []byte(edit), client.Replace("page 7"), client.Delay(10*time.Second), client.MaxDelay(time.Minute))
		if err != nil {
			log.Fatal(err)
		}
		last = id
	}
	id, err := c.Find(ctx, "index", "page 7")
	fmt.Println(id == last, err)
	// Output: true <nil>
}

// The order is paid, so its reminder is not needed.
func ExampleClient_CancelKey() {
	ctx := context.Background()
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}})
	defer c.Close()
	if _, err := c.Add(ctx, "reminders", []byte("please pay"), client.Replace("order 7"), client.Delay(24*time.Hour)); err != nil {
		log.Fatal(err)
	}
	fmt.Println(c.CancelKey(ctx, "reminders", "order 7"))
	fmt.Println(c.CancelKey(ctx, "reminders", "order 7"))
	// Output:
	// true <nil>
	// false <nil>
}

// A long job reports its progress, and stops when it is cancelled or has run for an hour.
func ExampleJob_Progress() {
	ctx, stop := context.WithCancel(context.Background())
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}})
	defer c.Close()
	if _, err := c.Add(ctx, "exports", []byte("May")); err != nil {
		log.Fatal(err)
	}
	w := client.Worker{Client: c, Queues: []string{"exports"}, TimeLimit: time.Hour, Handle: func(ctx context.Context, j *client.Job) error {
		stop() // only in this example
		for percent := range 100 {
			if err := ctx.Err(); err != nil {
				return err
			}
			j.Progress(fmt.Sprintf("%d%%", percent)) // A producer reads it with c.Progress(ctx, id).
		}
		fmt.Printf("%s is exported\n", j.Body)
		return nil
	}}
	if err := w.Run(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: May is exported
}

// Any command of the broker can be used.
func ExampleClient_Do() {
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}})
	defer c.Close()
	fmt.Println(c.Do(context.Background(), "QLEN", "nobody uses this queue"))
	// Output: 0 <nil>
}

// measured is middleware: a function that returns a handler around another one.
func measured(next client.Handler) client.Handler {
	return func(ctx context.Context, j *client.Job) error {
		began := time.Now()
		err := next(ctx, j)
		fmt.Printf("%s: less than a minute: %t, error: %v\n", j.Body, time.Since(began) < time.Minute, err)
		return err
	}
}

// Middleware is a function around the handler.
func ExampleHandler_middleware() {
	ctx, stop := context.WithCancel(context.Background())
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}})
	defer c.Close()
	if _, err := c.Add(ctx, "measured", []byte("a report")); err != nil {
		log.Fatal(err)
	}
	write := func(context.Context, *client.Job) error {
		stop() // only in this example
		return nil
	}
	w := client.Worker{Client: c, Queues: []string{"measured"}, Handle: measured(write)}
	if err := w.Run(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: a report: less than a minute: true, error: <nil>
}

// The error of a handler says what happens to the job.
func ExampleHandler_errors() {
	var handle client.Handler = func(_ context.Context, j *client.Job) error {
		switch string(j.Body) {
		case "":
			return client.Bury(errors.New("no recipient")) // The job is dead. KICK queues it again.
		case "not before ten":
			return client.Postpone(time.Hour) // The job comes again in an hour. That is no failure.
		}
		return errors.New("550 mailbox full") // The job comes again, after a wait, as its Backoff and MaxTries say.
	}
	fmt.Println(handle(context.Background(), &client.Job{}))
	fmt.Println(handle(context.Background(), &client.Job{Body: []byte("not before ten")}))
	// Output:
	// no recipient
	// postponed for 1h0m0s
}

// A handler sets a result, and the producer waits for it.
func ExampleClient_WaitResult() {
	ctx, stop := context.WithCancel(context.Background())
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}})
	defer c.Close()
	id, err := c.Add(ctx, "greetings", []byte("ann"), client.Keep(time.Hour))
	if err != nil {
		log.Fatal(err)
	}
	w := client.Worker{Client: c, Queues: []string{"greetings"}, Handle: func(_ context.Context, j *client.Job) error {
		j.SetResult(append([]byte("hello "), j.Body...))
		stop() // only in this example
		return nil
	}}
	if err := w.Run(ctx); err != nil {
		log.Fatal(err)
	}
	outcome, err := c.WaitResult(context.Background(), id)
	fmt.Println(outcome.Status, string(outcome.Result), err)
	// Output: done hello ann <nil>
}
