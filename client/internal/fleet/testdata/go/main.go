// The suite's driver for the Go package. Its argument is "add" or "work", and FLEET has its settings.
package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
)

type settings struct {
	Nodes, Queues      []string
	User, Password, CA string
	Discover, Spread   bool
	RoundRobin         bool `json:"round_robin"`
	Handlers, MaxTries int
	StopTime           float64 `json:"stop_time"`
	TimeLimit          float64 `json:"time_limit"`
	Retry              float64
}

func main() {
	var s settings
	check(json.Unmarshal([]byte(os.Getenv("FLEET")), &s))
	o := &redis.UniversalOptions{Addrs: s.Nodes, Username: s.User, Password: s.Password}
	if s.CA != "" {
		pem, err := os.ReadFile(s.CA)
		check(err)
		o.TLSConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		o.TLSConfig.RootCAs.AppendCertsFromPEM(pem)
	}
	c := client.New(o)
	c.NoDiscovery = !s.Discover
	c.Spread = s.Spread
	if os.Args[1] == "add" {
		produce(c, s)
		return
	}
	w := client.Worker{
		Client: c, Queues: s.Queues, RoundRobin: s.RoundRobin, Handlers: s.Handlers, Handle: handle,
		StopTime: seconds(s.StopTime), TimeLimit: seconds(s.TimeLimit),
	}
	check(w.RunUntilSignal(context.Background()))
}

// request is a line of the input.
type request struct {
	Body, Key, Call, ID string
	Delay               float64
	Replace             bool
	Callers             int
	MaxDelay            float64 `json:"max_delay"`
}

// produce serves each line of the input, and prints how that went.
func produce(c *client.Client, s settings) {
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var r request
		check(input.Decode(&r))
		switch result, err := serve(context.Background(), c, s, r); {
		case errors.Is(err, client.ErrUnanswered):
			fmt.Printf("unanswered %q\n", err)
		case err != nil:
			fmt.Printf("error %q\n", err)
		case r.Call == "":
			fmt.Println("ok")
		case result == "":
			fmt.Println("ok null")
		default:
			fmt.Print("ok ")
			check(json.NewEncoder(os.Stdout).Encode(result))
		}
	}
}

func serve(ctx context.Context, c *client.Client, s settings, r request) (any, error) {
	switch r.Call {
	case "find":
		return c.Find(ctx, s.Queues[0], r.Key)
	case "cancel_key":
		return c.CancelKey(ctx, s.Queues[0], r.Key)
	case "cancel":
		return c.Cancel(ctx, r.ID)
	case "progress":
		return c.Progress(ctx, r.ID)
	}
	options := []client.Option{client.Retry(seconds(s.Retry)), client.Delay(seconds(r.Delay))}
	if s.MaxTries > 0 {
		options = append(options, client.MaxTries(s.MaxTries))
	}
	if r.Replace {
		options = append(options, client.Replace(r.Key))
	} else if r.Key != "" {
		options = append(options, client.Unique(r.Key, time.Hour))
	}
	if r.MaxDelay > 0 {
		options = append(options, client.MaxDelay(seconds(r.MaxDelay)))
	}
	failures := make([]error, max(1, r.Callers))
	var callers sync.WaitGroup
	for i := range failures {
		callers.Go(func() { _, failures[i] = c.Add(ctx, s.Queues[0], []byte(r.Body), options...) })
	}
	callers.Wait()
	return nil, cmp.Or(failures...)
}

func handle(ctx context.Context, j *client.Job) error {
	action, name, _ := strings.Cut(string(j.Body), " ")
	note("start", name)
	switch action {
	case "ok":
	case "sleep":
		time.Sleep(20 * time.Millisecond)
	case "hold":
		gate(name)
	case "holdfail":
		gate(name)
		note("fail", name)
		return errors.New("busy")
	case "fail":
		return errors.New("busy")
	case "kill":
		gate(name)
		return syscall.Kill(os.Getpid(), syscall.SIGKILL)
	case "postpone":
		return client.Postpone(48 * time.Hour)
	case "progress":
		j.Progress("1%")
		gate(name + "-more")
		j.Progress(strings.Repeat("€", 200))
		gate(name)
	case "cancel":
		<-ctx.Done()
		return ctx.Err()
	default:
		log.Fatalf("unknown action %q", action)
	}
	note("done", name)
	return nil
}

func note(event, name string) {
	f, err := os.OpenFile("notes", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	check(err)
	_, err = fmt.Fprintln(f, event, name)
	check(errors.Join(err, f.Close()))
}

// gate waits until the test lets the job go on.
func gate(name string) {
	for range time.Tick(20 * time.Millisecond) {
		if _, err := os.Stat("open-" + name); err == nil {
			return
		}
	}
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
