package archive

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/store/unit"
)

const (
	byteOrderMark = "\uFEFF"
	progressLines = 4096 // between two reports of progress
	filteredHint  = "If you have filtered or edited the file, import it with --filtered"
)

var errArray = errors.New("this is a JSON array, not JSON Lines: convert it with jq -c '.[]' FILE")

func cutShort(err error) error { return fmt.Errorf("the file was cut short or is damaged: %w", err) }

func (a *Archive) readFile(ctx context.Context, path string) error {
	if path == "-" {
		return a.readText(ctx, "standard input", a.options.Stdin, nil, 0)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	a.closers = append(a.closers, f)
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return a.readText(ctx, path, f, nil, 0)
	}
	return a.readText(ctx, path, f, f, info.Size())
}

// readText checks and indexes what source yields. file has the same bytes, and a size; it is nil if they can be read only once. The
// archive keeps a copy of such a text, and of one that it has to decode.
func (a *Archive) readText(ctx context.Context, name string, source io.Reader, file *os.File, size int64) error {
	raw := bufio.NewReaderSize(source, bufferSize)
	in, converted, err := decode(raw)
	if err != nil {
		return fmt.Errorf("%s, line 1: %w", name, err)
	}
	if in == raw && file != nil {
		a.files = append(a.files, file)
		return a.readLines(ctx, name, &lineReader{in: in, file: file}, size)
	}
	copied, err := a.addSpool()
	if err != nil {
		return err
	}
	err = a.readLines(ctx, name, &lineReader{in: in, file: copied.file, copied: copied, converted: converted}, 0)
	return cmp.Or(copied.flush(), err)
}

// addSpool makes a temporary file the latest file of the archive.
func (a *Archive) addSpool() (*spool, error) {
	s, err := newSpool()
	if err == nil {
		a.files = append(a.files, s.file)
		a.closers = append(a.closers, s)
	}
	return s, err
}

// readLines checks and indexes the latest file. size is 0 if it is not known.
func (a *Archive) readLines(ctx context.Context, name string, lines *lineReader, size int64) error {
	e := export{archive: a, name: name}
	for number := 1; ; number++ {
		offset := lines.offset
		line, err := lines.next(ctx)
		if err != nil {
			return e.atLine(number, err)
		}
		if lines.converted && bytes.Contains(line, []byte("\uFFFD")) {
			return e.atLine(number, errReplaced)
		}
		if len(line) == 0 {
			return e.atLine(max(1, number-1), e.finish())
		}
		if err := e.take(line, offset); err != nil {
			return e.atLine(number, err)
		}
		if number%progressLines == 1 {
			a.options.Progress(offset, size)
			if err := ctx.Err(); err != nil {
				return err
			}
		}
	}
}

// export checks the lines of a file, which may have several whole exports in a row.
type export struct {
	archive *Archive
	name    string
	record  dump.Record
	last    dump.Type   // of the record before; 0: there was none
	count   int64       // records since the header
	at      unit.Millis // of that header; 0: not known
}

func (e *export) atLine(number int, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s, line %d: %w", e.name, number, err)
}

// take checks the line that begins at an offset.
func (e *export) take(whole []byte, offset int64) error {
	line := bytes.TrimPrefix(whole, []byte(byteOrderMark))
	offset += int64(len(whole) - len(line))
	line = bytes.TrimRight(line, " \t\r\n")
	if len(line) == 0 {
		return nil
	}
	r := &e.record
	if err := r.Parse(line); err != nil {
		return e.explain(string(line[:min(len(line), bufferSize)]), err)
	}
	if err := e.checkOrder(r); err != nil && !e.archive.options.Filtered {
		return fmt.Errorf("%w. %s", err, filteredHint)
	}
	e.last = r.Type
	switch r.Type {
	case dump.Header:
		e.count = 0
		e.at = r.At
	case dump.End:
		if r.Missing != "" {
			e.archive.warn("%s is an incomplete export, because nodes did not answer: %s", e.name, r.Missing)
		}
	default:
		e.count++
		e.archive.add(r, span{offset, len(line)}, e.at)
	}
	return nil
}

// checkOrder returns an error if a record shows that lines are missing or were added.
func (e *export) checkOrder(r *dump.Record) error {
	switch {
	case r.Type == dump.Header:
		if e.last != 0 && e.last != dump.End {
			return errors.New("a new export begins, so the one before it was cut short")
		}
	case e.last == 0:
		return errors.New("the header of the export is missing")
	case e.last == dump.End:
		return errors.New("a record follows the end of the export")
	case r.Type == dump.End && r.Records != e.count:
		return fmt.Errorf("the export had %d records, but the file has %d", r.Records, e.count)
	}
	return nil
}

// finish is called after the last line.
func (e *export) finish() error {
	switch {
	case e.last == dump.End || e.archive.options.Filtered:
		return nil
	case e.last == 0:
		return errors.New("the file is empty")
	}
	return errors.New("the file was cut short: its end record is missing. " + filteredHint)
}

// explain turns the error for a line into its likely cause.
func (e *export) explain(line string, err error) error {
	switch {
	case line == "{":
		return errors.New("a record must be on one line: convert the file with jq -c . FILE")
	case strings.Contains(line, "}\r{"):
		return errors.New("the lines end in CR alone: save the file with LF or CRLF")
	case errors.Is(err, dump.ErrCutShort):
		return cutShort(err)
	case e.last != 0, line[0] == '{' && !strings.HasPrefix(line, "{\x00"):
		return err
	case line[0] == '[':
		return errArray
	case strings.HasPrefix(line, gzipMagic):
		return errors.New("the file is compressed twice: unpack it once, or use gunzip -c FILE | disqo import -")
	case strings.HasPrefix(strings.TrimLeft(strings.ToValidUTF8(line, ""), "\x00"), "{"):
		return errors.New("the file is in UTF-32, or in UTF-16 without a byte order mark: save it as UTF-8")
	case strings.HasSuffix(e.name, ".aof"):
		return errors.New("this is not an export: to import an AOF of Disqo, name its whole folder")
	}
	return fmt.Errorf("this is not a file of disqo export: %w", err)
}
