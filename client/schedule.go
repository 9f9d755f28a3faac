package client

import "context"

// Schedule lets the cluster add a job at certain times, with the options of Add. when is a cron expression ("30 3 * * *",
// with a time zone "30 3 * * * Europe/Berlin"), "@daily" and the like, or "@every 90s". A schedule with the same
// name is replaced, so a program can set its schedules each time it starts.
//
// If the schedule has missed runs while no node was up, it makes up for one, unless its next run is nearer. [CatchUp] and [NoCatchUp]
// change that.
func (c *Client) Schedule(ctx context.Context, name, when, queue string, body []byte, options ...Option) error {
	words := c.newAddition(ctx, queue, options).command(queue, body)
	words = append([]any{"SCHEDULE", name, when}, words[1:]...)
	_, err := c.Do(ctx, words...)
	return err
}

// CatchUp lets a schedule make up for one missed run, even if its next run is nearer. It is for Schedule only.
func CatchUp() Option { return func(a *addition) { a.catchUp = "CATCHUP" } }

// NoCatchUp lets a schedule skip the runs that it has missed. It is for Schedule only, and undoes an earlier [CatchUp].
func NoCatchUp() Option { return func(a *addition) { a.catchUp = "NOCATCHUP" } }

// Unschedule deletes a schedule.
func (c *Client) Unschedule(ctx context.Context, name string) error {
	_, err := c.Do(ctx, "UNSCHEDULE", name)
	return err
}
