// A worker for TestRules. Arguments: node, and "strict" or "turns". The body of a job says how it ends.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
)

func main() {
	c := client.New(&redis.UniversalOptions{Addrs: os.Args[1:2]})
	if _, err := c.Add(context.Background(), "later", nil, client.Delay(48*time.Hour)); err != nil {
		log.Fatal(err)
	}
	w := client.Worker{Client: c, Queues: []string{"a", "empty", "b"}, RoundRobin: os.Args[2] == "turns"}
	w.Handle = func(_ context.Context, j *client.Job) error {
		switch string(j.Body) {
		case "fail":
			return errors.New("busy")
		case "late":
			return client.Postpone(48 * time.Hour)
		}
		return nil
	}
	log.Fatal(w.Run(context.Background()))
}
