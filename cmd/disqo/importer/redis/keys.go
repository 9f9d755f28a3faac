package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/cmd/disqo/importer/report"
	"github.com/disqo/disqo/cmd/disqo/importer/target"
	"github.com/disqo/disqo/server/resp"
)

// keyType has the commands for a type of key.
type keyType struct {
	kind, length, read string
	scored             bool
}

// keyTypes are the types that import copies, by the reply to TYPE.
var keyTypes = map[string]keyType{"list": {"list", "LLEN", "LRANGE", false}, "zset": {"zset", "ZCARD", "ZRANGE", true}}

// redisKey is a list or a sorted set.
type redisKey struct {
	keyType
	name      string
	fromRight bool // the list is read from its right end and written with LPUSH, so its last elements are on the left
}

// add returns the command that appends elements. It spares the scores that other clients have set.
func (k redisKey) add(elements []element) []string {
	words := []string{"RPUSH", k.name}
	if k.scored {
		words = []string{"ZADD", k.name, "NX"}
	} else if k.fromRight {
		words[0] = "LPUSH"
	}
	for _, e := range elements {
		if k.scored {
			words = append(words, e.score)
		}
		words = append(words, e.body)
	}
	return words
}

// removeLast returns the command that removes the last n elements.
func (k redisKey) removeLast(n int) []string {
	if k.scored {
		return []string{"ZREMRANGEBYRANK", k.name, strconv.Itoa(-n), "-1"}
	}
	if k.fromRight {
		return []string{"LTRIM", k.name, strconv.Itoa(n), "-1"}
	}
	return []string{"LTRIM", k.name, "0", strconv.Itoa(-n - 1)}
}

// element is an element of a list, or a member with its score.
type element struct{ body, score string }

// keyConn reads the keys of Redis or of the broker. It can still be used after an error reply.
type keyConn struct {
	name     string // of the server, for errors
	conn     *client.Conn
	database int
	broken   error // why later replies would not belong to their commands
}

func newKeyConn(name string, conn *client.Conn) *keyConn {
	conn.Limits.Bulk = resp.ProtoMaxBulk
	conn.Limits.Array = snapshotBytes / elementOverhead * 4
	return &keyConn{name: name, conn: conn}
}

// keyRefusal is an error reply that names its server.
type keyRefusal struct {
	server string
	reply  resp.ErrorReply
}

func (r keyRefusal) Error() string {
	return fmt.Sprint(r.server, " says: ", target.ReplyError(r.reply))
}
func (r keyRefusal) Unwrap() error { return r.reply }

// errorCode returns the first word of an error reply, or "" if err is none.
func errorCode(err error) (code string) {
	if no, ok := errors.AsType[resp.ErrorReply](err); ok {
		code, _, _ = strings.Cut(string(no), " ")
	}
	return code
}

// pipeline returns the reply or keyRefusal for each command, and the first error.
func (c *keyConn) pipeline(commands ...[]string) (replies []any, refused error) {
	var out []byte
	for _, words := range commands {
		out = resp.AppendCommand(out, words...)
	}
	if c.broken == nil {
		c.broken = c.conn.Send(out, time.Now().Add(target.BatchTimeout))
	}
	replies = make([]any, len(commands))
	for i := 0; i < len(replies) && c.broken == nil; i++ {
		replies[i], c.broken = c.conn.Reply()
		if no, ok := errors.AsType[resp.ErrorReply](c.broken); ok {
			replies[i] = keyRefusal{c.name, no}
			refused = cmp.Or[error](refused, keyRefusal{c.name, no})
			c.broken = nil
		}
	}
	if c.broken != nil && refused == nil {
		return replies, fmt.Errorf("the connection to %s: %w", c.name, c.broken)
	}
	return replies, refused
}

func (c *keyConn) ask(words ...string) (any, error) {
	replies, err := c.pipeline(words)
	return replies[0], err
}

func (c *keyConn) number(words ...string) (int64, error) {
	v, err := c.ask(words...)
	n, ok := v.(int64)
	if err == nil && !ok {
		err = fmt.Errorf("%s answers %s with no number", c.name, words[0])
	}
	return n, err
}

// textsOf returns the elements of an array.
func textsOf(reply any) (texts []string) {
	list, _ := reply.([]any)
	for _, v := range list {
		texts = append(texts, fmt.Sprint(v))
	}
	return texts
}

func (c *keyConn) use(database int) (err error) {
	if database != c.database {
		if _, err = c.ask("SELECT", strconv.Itoa(database)); err == nil {
			c.database = database
		}
	}
	return err
}

// scan calls visit with each page of the keys that match a pattern. A key may come more than once.
func (c *keyConn) scan(ctx context.Context, pattern string, visit func(names []string) error) error {
	for cursor := "0"; ctx.Err() == nil; {
		v, err := c.ask("SCAN", cursor, "MATCH", pattern, "COUNT", strconv.Itoa(PageElements))
		page, _ := v.([]any)
		if len(page) != 2 {
			return cmp.Or(err, fmt.Errorf("%s answers SCAN with no cursor", c.name))
		}
		if names := textsOf(page[1]); len(names) > 0 {
			if err := visit(names); err != nil {
				return err
			}
		}
		cursor = fmt.Sprint(page[0])
		if cursor == "0" {
			return nil
		}
	}
	return report.ErrInterrupted
}

const (
	firstPage       = 128      // elements that are read before their size is known
	PageElements    = 1000     // PageElements limits the elements that one command reads or adds
	pageBytes       = 1 << 20  // the size that such a command aims at
	snapshotBytes   = 64 << 20 // the largest key that is read with one command: Redis needs memory for the reply, and might evict keys
	elementOverhead = 32       // bytes that an element counts besides its body
)

// sizeOf returns about how many bytes elements take in a reply.
func sizeOf(elements []element) (bytes int) {
	for _, e := range elements {
		bytes += len(e.body) + elementOverhead
	}
	return bytes
}

// keyProgress is told how many elements of a key are done. Its error ends the work.
type keyProgress func(verb string, done, all int) error

// read reads a key in pages. It stops soon after the length that the key had at first.
func (c *keyConn) read(k redisKey, progress keyProgress) (all []element, err error) {
	length, err := c.number(k.length, k.name)
	for count, more := firstPage, length > 0; more && err == nil; {
		page, failed := c.page(k, len(all), count)
		if errorCode(failed) != "" && count > 1 { // the broker limits the size of a reply
			count = 1
			continue
		} else if failed != nil {
			return nil, failed
		}
		all = append(all, page...)
		more = len(page) == count && len(all) <= int(length)
		count = min(PageElements, 1+count*pageBytes/(1+sizeOf(page)))
		err = progress("read", len(all), int(length))
	}
	return all, err
}

// page reads up to count elements. Versions of Redis print scores differently, so it gives them one form.
func (c *keyConn) page(k redisKey, from, count int) (page []element, err error) {
	if k.fromRight {
		from = -from - count
	}
	command := []string{k.read, k.name, fmt.Sprint(from), fmt.Sprint(from + count - 1)}
	width := 1
	if k.scored {
		command = append(command, "WITHSCORES")
		width = 2
	}
	v, err := c.ask(command...)
	for texts := textsOf(v); len(texts) >= width && err == nil; texts = texts[width:] {
		e := element{body: texts[0]}
		if k.scored {
			var score float64
			score, err = strconv.ParseFloat(texts[1], 64)
			e.score = string(resp.AppendDouble(nil, cmp.Or(score, 0))) // the broker has no -0
		}
		page = append(page, e)
	}
	if k.fromRight {
		slices.Reverse(page)
	}
	return page, err
}
