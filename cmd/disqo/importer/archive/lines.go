package archive

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/disqo/disqo/server/dump"
)

// Limits of a line, in bytes.
const (
	bodyMax = 512<<20*4/3 + 1<<20 // the highest max-job-size in base64
	restMax = 8 << 20             // all besides the body: enough for a result of 1 MiB in which each byte is escaped
)

// lineReader reads the lines of a file. One that exceeds its buffer stays on disk until all but its body has proved valid.
type lineReader struct {
	in     *bufio.Reader
	file   *os.File // has the same bytes as in
	copied *spool   // writes that file, unless it is the original; may be nil
	offset int64    // of the next line
	long   []byte

	converted bool // see decode
}

// next returns a line with its line break, valid until the next call. It is empty at the end of the file.
func (r *lineReader) next(ctx context.Context) ([]byte, error) {
	start := r.offset
	part, more, err := r.readPart()
	if !more {
		return part, err
	}
	part = bytes.TrimPrefix(part, []byte(byteOrderMark))
	recordStart := r.offset - int64(len(part))
	o := outline{offset: recordStart}
	err = o.follow(part)
	for more && err == nil {
		part, more, err = r.readPart()
		if err == nil {
			err = errors.Join(o.follow(part), r.flush(), ctx.Err())
		}
	}
	switch {
	case err != nil:
		return nil, err
	case o.opened && !o.closed:
		return nil, cutShort(dump.ErrCutShort)
	case o.body > 0:
		if err := r.checkWithoutBody(recordStart, &o); err != nil {
			return nil, err
		}
	}
	r.long, err = span{start, int(r.offset - start)}.read(r.file, r.long)
	return r.long, err
}

// checkWithoutBody parses the record that was just read as if its body were empty.
func (r *lineReader) checkWithoutBody(start int64, o *outline) error {
	before := io.NewSectionReader(r.file, start, o.bodyStart-start)
	after := io.NewSectionReader(r.file, o.bodyEnd, r.offset-o.bodyEnd)
	line, err := io.ReadAll(io.MultiReader(before, after))
	if err != nil {
		return err
	}
	return new(dump.Record).Parse(line)
}

// readPart reads up to the end of a line or of the buffer.
func (r *lineReader) readPart() (part []byte, more bool, err error) {
	part, err = r.in.ReadSlice('\n')
	r.offset += int64(len(part))
	if r.copied != nil {
		r.copied.add(part)
	}
	if err == io.EOF || err == bufio.ErrBufferFull {
		return part, err == bufio.ErrBufferFull, nil
	}
	return part, false, err
}

// flush makes the file complete up to the offset.
func (r *lineReader) flush() error {
	if r.copied == nil {
		return nil
	}
	return r.copied.flush()
}

// outline checks in constant memory that a line is one flat object, in which only the body is very long.
type outline struct {
	opened, closed    bool // the object
	inString, escaped bool
	inBody            bool   // between the colon after its name and the end of its string
	text              []byte // the start of the latest string
	body, rest        int    // bytes

	offset             int64 // of the next byte in the file
	bodyStart, bodyEnd int64 // the offsets of what is between the body's quotes
}

func (o *outline) follow(part []byte) error {
	for _, c := range part {
		o.offset++
		switch {
		case !o.inString:
			if err := o.followSyntax(c); err != nil {
				return err
			}
		case c == '\n' || c == '\r':
			return cutShort(dump.ErrCutShort)
		case c < ' ':
			return fmt.Errorf("the file is damaged: a string has the byte %#02x", c)
		default:
			o.followString(c)
		}
	}
	if o.body > bodyMax || o.rest > restMax {
		return errors.New("the file is damaged: the line is longer than any record can be")
	}
	return nil
}

func (o *outline) followString(c byte) {
	switch {
	case c == '"' && !o.escaped:
		o.inString = false
		o.inBody = false
	case o.inBody:
		o.body++
		o.bodyEnd = o.offset
	default:
		o.rest++
		if len(o.text) <= len("body_base64") {
			o.text = append(o.text, c)
		}
	}
	o.escaped = c == '\\' && !o.escaped
}

func (o *outline) followSyntax(c byte) error {
	o.rest++
	switch {
	case c == ' ' || c == '\t' || c == '\r' || c == '\n':
	case o.closed:
		return errors.New("the line goes on after its record: each record must end in LF or CRLF")
	case !o.opened && c == '[':
		return errArray
	case !o.opened && c != '{':
		return errors.New("the file is damaged, or not from disqo export: expected a JSON object")
	case c == '{':
		o.opened = true
	case c == '}':
		o.closed = true
	case c == ':':
		o.inBody = string(o.text) == "body" || string(o.text) == "body_base64"
	case c == '"':
		o.inString = true
		o.text = o.text[:0]
		if o.inBody {
			o.bodyStart = o.offset
			o.bodyEnd = o.offset
		}
	case c == ',':
		o.inBody = false // it was null
	}
	return nil
}
