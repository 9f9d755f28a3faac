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

// setName names a connection unless it has a name. The broker shows that name as the worker of a job.
func setName(ctx context.Context, conn *redis.Conn) error {
	err := conn.ClientGetName(ctx).Err()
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
