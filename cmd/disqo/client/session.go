package client

import (
	"context"
	"errors"
	"strings"

	"github.com/disqo/disqo/server/resp"
)

// Session is the connection of a tool that asks a broker again and again. The zero value has none yet. Only one goroutine may use it.
type Session struct{ conn *Conn }

// Use calls ask, and connects first if necessary. A refusal does not cost the connection, but any other error does. ctx must have a deadline.
func (s *Session) Use(ctx context.Context, o *Options, ask func(*Conn) error) (err error) {
	if s.conn == nil {
		if s.conn, err = Dial(ctx, o); err != nil {
			return err
		}
	}
	err = ask(s.conn)
	if err != nil && !leavesOpen(err) {
		s.Close()
	}
	return err
}

// leavesOpen reports whether an error is a reply after which the broker serves further commands.
func leavesOpen(err error) bool {
	reply, refused := errors.AsType[resp.ErrorReply](err)
	return refused && !strings.HasPrefix(string(reply), "ERR max number of clients") && !strings.HasPrefix(string(reply), "DENIED ")
}

// Close ends the connection, if there is one.
func (s *Session) Close() {
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}
