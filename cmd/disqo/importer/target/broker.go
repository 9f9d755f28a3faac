// Package target connects an importer to the broker that receives the jobs. Its errors say what the user can do.
package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/server/resp"
)

// Broker is a connection to the broker that receives the jobs.
type Broker struct {
	Addr string
	Conn *client.Conn
}

// DialTimeout is the timeout for connecting. BatchTimeout is the timeout for the replies to a pipeline. CopiesTimeout
// is the timeout of each ADDJOB for its copies, and must be shorter than BatchTimeout.
const (
	DialTimeout   = 10 * time.Second
	BatchTimeout  = 60 * time.Second
	CopiesTimeout = 30 * time.Second
)

// BatchJobs limits the jobs in one pipeline. It is low because these jobs can be added twice if the connection breaks.
const BatchJobs = 256

// Dial connects to the broker and checks that it is Disqo and accepts commands.
func Dial(ctx context.Context, o *client.Options) (*Broker, error) {
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	conn, err := client.Dial(ctx, o)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return nil, fmt.Errorf("%w; start the broker, or say --to where it is", err)
	}
	b := &Broker{Addr: o.Addr, Conn: conn}
	if err != nil {
		return nil, b.WrapError("the connection to", err)
	}
	// Disque can still run on the same port. It does not know SELECT.
	if _, err = conn.Ask(ctx, []string{"SELECT", "0"}); err == nil {
		return b, nil
	}
	b.Close()
	if no, ok := errors.AsType[resp.ErrorReply](err); ok && strings.HasPrefix(string(no), "ERR unknown command") {
		return nil, fmt.Errorf("%s is not Disqo: is it Disque? Stop that, start Disqo, or say --to where it is", b.Addr)
	}
	if strings.Contains(err.Error(), "UNKNOWN_COMMAND") {
		return nil, fmt.Errorf("%s speaks the protocol of beanstalkd: --to takes Disqo's RESP port, usually 7711", b.Addr)
	}
	return nil, b.WrapError("SELECT at", err)
}

// Close closes the connection.
func (b *Broker) Close() { b.Conn.Close() }

// WrapError adds to err what failed and at which address. It turns an error reply into a ReplyError.
func (b *Broker) WrapError(what string, err error) error {
	if no, ok := errors.AsType[resp.ErrorReply](err); ok {
		err = ReplyError(no)
	}
	return fmt.Errorf("%s %s: %w", what, b.Addr, err)
}

// Send sends the commands. Their replies must arrive within BatchTimeout, plus one second for each MiB that is sent.
func (b *Broker) Send(commands []byte) error {
	if err := b.Conn.Send(commands, deadlineFor(len(commands))); err != nil {
		return b.WrapError("the connection to", err)
	}
	return nil
}

func deadlineFor(bytes int) time.Time {
	return time.Now().Add(BatchTimeout + time.Duration(bytes>>20)*time.Second)
}

// ReplyError is an error reply of the broker. Its text adds what the user can do.
type ReplyError string

func (r ReplyError) Error() string {
	text := string(r)
	switch word, _, _ := strings.Cut(text, " "); word {
	case "NOAUTH", "DENIED":
		return text + " (say --password)"
	case "PAUSED":
		return text + " (PAUSE queue out bcast lets jobs in, but delivers none)"
	case "LOADING":
		return text + " (try again when it is done)"
	}
	if strings.Contains(text, " exceeds max-") {
		return text + " (CONFIG SET raises it)"
	}
	return text
}

// Ask sends one command and returns its reply.
func (b *Broker) Ask(words ...string) (any, error) {
	if err := b.Send(resp.AppendCommand(nil, words...)); err != nil {
		return nil, err
	}
	v, err := b.Conn.Reply()
	if err != nil {
		return nil, b.WrapError(words[0]+" at", err)
	}
	return v, nil
}

// mentions reports whether the reply to a command contains a text. An error counts as no, because the user need not have that right.
func (b *Broker) mentions(text string, command ...string) bool {
	v, err := b.Ask(command...)
	return err == nil && strings.Contains(fmt.Sprint(v), text)
}

// Now returns the time at the broker, or here if the user may not ask for it.
func (b *Broker) Now() time.Time {
	v, _ := b.Ask("TIME")
	var seconds, microseconds int64
	if _, err := fmt.Sscanf(fmt.Sprint(v), "[%d %d]", &seconds, &microseconds); err != nil {
		return time.Now()
	}
	return time.Unix(seconds, microseconds*1000)
}

// HasNode reports whether id is a part of the id of a node in the broker's cluster.
func (b *Broker) HasNode(id string) bool { return b.mentions(id, "HELLO") }

// WarnWithoutAOF prints a warning if the broker has no append-only file.
func (b *Broker) WarnWithoutAOF(stderr io.Writer) {
	if b.mentions("aof_enabled:0", "INFO", "persistence") {
		fmt.Fprintf(stderr, "disqo: import: warning: %s keeps jobs only in memory; CONFIG SET appendonly yes writes them to disk\n", b.Addr)
	}
}
