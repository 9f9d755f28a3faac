//go:build integration

package linear

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/servertest"
)

// recorder is a client that records its calls, with their times and replies.
type recorder struct {
	workload
	began   time.Time
	conns   map[*servertest.Server]*conn
	history []porcupine.Operation
}

type conn struct {
	*respconn.Conn
	db int
}

// run makes the calls of one history.
func (r *recorder) run(nodes *servertest.Nodes) (err error) {
	r.conns = map[*servertest.Server]*conn{}
	for err == nil && r.calls < calls {
		nodes.Use(func(node *servertest.Server) { err = r.visitNode(node) })
	}
	for _, c := range r.conns {
		_ = c.Close()
	}
	return err
}

func (r *recorder) visitNode(node *servertest.Server) error {
	if r.conns[node] == nil {
		c, err := dial(node.Addr, r.of("2", "3"))
		if err != nil {
			return err
		}
		r.conns[node] = c
	}
	for _, pipeline := range r.visit() {
		if err := r.record(r.conns[node], pipeline); err != nil {
			return fmt.Errorf("%v at %s: %w", pipeline, node.Addr, err)
		}
	}
	return nil
}

func dial(addr, protocol string) (*conn, error) {
	nc, err := respconn.Dial(context.Background(), addr, time.Minute)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: nc}
	if err = c.send([][]string{{"HELLO", protocol}}); err == nil {
		_, err = c.lastReply(1)
	}
	if err != nil {
		_ = nc.Close()
	}
	return c, err
}

func (r *recorder) record(c *conn, pipeline []call) error {
	var encoded [][][]string
	for _, in := range pipeline {
		encoded = append(encoded, c.encode(in))
	}
	called := time.Since(r.began)
	if err := c.send(slices.Concat(encoded...)); err != nil {
		return err
	}
	for i, in := range pipeline {
		reply, err := c.lastReply(len(encoded[i]))
		if err != nil {
			return err
		}
		r.history = append(r.history, porcupine.Operation{
			ClientId: r.client, Input: in, Output: reply, Call: int64(called), Return: int64(time.Since(r.began)), Metadata: c.RemoteAddr(),
		})
	}
	return nil
}

// encode returns all commands that a call needs on this connection.
func (c *conn) encode(in call) [][]string {
	commands := in.commands
	if in.multi {
		commands = slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})
	}
	if in.db != c.db {
		c.db = in.db
		commands = slices.Concat([][]string{{"SELECT", strconv.Itoa(in.db)}}, commands)
	}
	return commands
}

func (c *conn) send(commands [][]string) error {
	for _, command := range commands {
		c.Append(command...)
	}
	return c.Flush()
}

// lastReply reads n replies and returns the last one.
func (c *conn) lastReply(n int) (reply any, err error) {
	for ; n > 0 && err == nil; n-- {
		reply, err = c.Value()
	}
	return resp.Plain(reply), err
}
