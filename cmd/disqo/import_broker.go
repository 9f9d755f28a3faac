package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/server/disqueaof"
	"github.com/disqo/disqo/server/resp"
)

// broker is a connection to the broker that receives the jobs.
type broker struct {
	addr string
	conn *client.Conn
	out  []byte // commands that send will send
}

// dialPatience is the timeout for connecting. batchPatience is the timeout for the replies to a pipeline. copiesWithin
// is the timeout of each ADDJOB for its copies, and must be shorter than batchPatience.
const (
	dialPatience  = 10 * time.Second
	batchPatience = 60 * time.Second
	copiesWithin  = 30 * time.Second
)

// dialBroker connects to the broker and checks that it is Disqo and accepts commands.
func dialBroker(ctx context.Context, o *client.Options) (*broker, error) {
	ctx, cancel := context.WithTimeout(ctx, dialPatience)
	defer cancel()
	conn, err := client.Dial(ctx, o)
	if op := (*net.OpError)(nil); errors.As(err, &op) && op.Op == "dial" {
		return nil, fmt.Errorf("%w; start the broker, or say --to where it is", err)
	}
	b := &broker{addr: o.Addr, conn: conn}
	if err != nil {
		return nil, b.wrapError("the connection to", err)
	}
	// Disque can still run on the same port. It does not know SELECT.
	if _, err = conn.Ask(ctx, []string{"SELECT", "0"}); err == nil {
		return b, nil
	}
	b.close()
	if no := resp.ErrorReply(""); errors.As(err, &no) && strings.HasPrefix(string(no), "ERR unknown command") {
		return nil, fmt.Errorf("%s is not Disqo: is it Disque? Stop that, start Disqo, or say --to where it is", b.addr)
	}
	if strings.Contains(err.Error(), "UNKNOWN_COMMAND") {
		return nil, fmt.Errorf("%s speaks the protocol of beanstalkd: --to takes Disqo's RESP port, usually 7711", b.addr)
	}
	return nil, b.wrapError("SELECT at", err)
}

func (b *broker) close() { b.conn.Close() }

// wrapError adds to err what failed and at which address. It turns an error reply into a replyError.
func (b *broker) wrapError(what string, err error) error {
	if no := resp.ErrorReply(""); errors.As(err, &no) {
		err = replyError(no)
	}
	return fmt.Errorf("%s %s: %w", what, b.addr, err)
}

// clear removes the commands that were not sent.
func (b *broker) clear() { b.out = b.out[:0] }

// addJob appends an ADDJOB command. ttl and delay are in seconds.
func (b *broker) addJob(j *disqueaof.Job, ttl, delay int64, copies uint) {
	b.out = resp.AppendCommand(b.out, "ADDJOB", string(j.Queue), string(j.Body), strconv.FormatInt(copiesWithin.Milliseconds(), 10),
		"REPLICATE", strconv.FormatUint(uint64(copies), 10), "RETRY", strconv.FormatUint(uint64(j.Retry), 10),
		"TTL", strconv.FormatInt(ttl, 10), "DELAY", strconv.FormatInt(delay, 10))
}

// send sends the commands. Their replies must arrive within batchPatience, plus one second for each MiB that is sent.
func (b *broker) send() error {
	patience := batchPatience + time.Duration(len(b.out)>>20)*time.Second
	if err := b.conn.Send(b.out, time.Now().Add(patience)); err != nil {
		return b.wrapError("the connection to", err)
	}
	return nil
}

// id reads the reply to an ADDJOB command. If the broker rejected the job, the error is a replyError.
func (b *broker) id() (string, error) {
	v, err := b.conn.Reply()
	if err != nil {
		return "", b.wrapError("the connection to", err)
	}
	if id, _ := v.(string); len(id) == disqueaof.IDLen {
		return id, nil
	}
	return "", fmt.Errorf("%s answers ADDJOB with %.80q, no id", b.addr, fmt.Sprint(v))
}

// replyError is an error reply of the broker. Its text adds what the user can do.
type replyError string

func (r replyError) Error() string {
	text := string(r)
	switch word, _, _ := strings.Cut(text, " "); word {
	case "NOAUTH", "DENIED":
		return text + " (say --password)"
	case "LOADING":
		return text + " (try again when it is done)"
	}
	if strings.Contains(text, " exceeds max-") {
		return text + " (CONFIG SET raises it)"
	}
	return text
}
