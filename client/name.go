package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/redis/go-redis/v9"
)

// introduce asks a node to announce its stop, and names the connection unless it has a name. The broker shows that name as the worker of a job.
func introduce(ctx context.Context, conn *redis.Conn) error {
	name := redis.NewCmd(ctx, "client", "getname")
	_ = runAll(ctx, conn.Pipeline(), []*redis.Cmd{redis.NewCmd(ctx, "client", "capa", "leaving"), name}) // the connection works without the first
	err := name.Err()
	if errors.Is(err, redis.Nil) {
		err = conn.ClientSetName(ctx, processName()).Err()
	}
	if isRefusal(err) {
		return nil // CLIENT may be disabled, and a worker needs no name to work
	}
	return err
}

// processName returns host:pid:program, in the characters that CLIENT SETNAME takes.
func processName() string {
	host, _ := os.Hostname() // without it, the broker still shows the address
	program := "go"
	if len(os.Args) > 0 {
		program = filepath.Base(os.Args[0])
	}
	return strings.Map(func(r rune) rune {
		if r < '!' || r > '~' {
			return '_'
		}
		return r
	}, fmt.Sprintf("%s:%d:%s", host, os.Getpid(), program))
}
