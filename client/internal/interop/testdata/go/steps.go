package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/disqo/disqo/client/task"
)

func registerSteps(app *task.App) {
	task.New[struct{}]("order", defaults...).Register(app, runOrder)
	task.New[struct{}]("album", defaults...).Register(app, runAlbum)
}

// runOrder ignores most errors, because no step runs after the delivery has ended.
func runOrder(ctx context.Context, _ struct{}) error {
	job := task.Current(ctx)
	step := func(name string) (int64, error) {
		return task.Step(ctx, name, func(ctx context.Context) (int64, error) {
			fmt.Println("step", job.ID, job.Token, os.Getpid(), time.Now().UnixMilli(), name, task.IdempotencyKey(ctx, name))
			time.Sleep(20 * time.Millisecond)
			return job.Token, nil
		})
	}
	charge, _ := step("charge")
	_, _ = step("ship")
	_ = task.Sleep(ctx, "cool-off", 2*time.Second)
	_, _ = step("review")
	if _, err := step("archive"); err != nil {
		return err
	}
	fmt.Println("ordered", job.ID, charge)
	return nil
}

func runAlbum(ctx context.Context, _ struct{}) error {
	cursor, err := task.NewCursor(ctx, "pages", 0)
	if err != nil {
		return err
	}
	for page := cursor.Value(); page < 3; page++ {
		fmt.Println("page", task.Current(ctx).ID, page)
		if err := cursor.Set(ctx, page+1); err != nil {
			return err
		}
		if err := task.Sleep(ctx, fmt.Sprint("rest ", page), 100*time.Millisecond); err != nil {
			return err
		}
	}
	counts, err := task.BatchStep(ctx, "children", func(context.Context) (calls []task.Call, _ error) {
		for n := range 5 {
			calls = append(calls, child.Call(childArgs{n}))
		}
		return calls, nil
	})
	if err != nil {
		return err
	}
	return task.Current(ctx).SetResult(counts.Done)
}
