package archive

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"slices"
)

// bufferSize is that of sequential reads and writes, in bytes.
const bufferSize = 256 << 10

// span is a part of a file.
type span struct {
	offset int64
	length int
}

// read returns the bytes of the span. It reuses the memory of buffer.
func (s span) read(f *os.File, buffer []byte) ([]byte, error) {
	buffer = slices.Grow(buffer[:0], s.length)[:s.length]
	if _, err := f.ReadAt(buffer, s.offset); err != nil {
		return nil, fmt.Errorf("%s cannot be read again after its check: %w", f.Name(), err)
	}
	return buffer, nil
}

// spool is a temporary file that only its owner may read.
type spool struct {
	file     *os.File
	writer   *bufio.Writer
	size     int64
	unlinked bool
}

func newSpool() (*spool, error) {
	f, err := os.CreateTemp("", "disqo-import-")
	if err != nil {
		return nil, spoolError(err)
	}
	// Without a name, the file goes even if the process is killed. Windows does not remove an open file.
	unlinked := os.Remove(f.Name()) == nil
	return &spool{file: f, writer: bufio.NewWriterSize(f, bufferSize), unlinked: unlinked}, nil
}

func spoolError(err error) error {
	return fmt.Errorf("cannot write a temporary file (set TMPDIR to use another folder): %w", err)
}

// add appends data. If that fails, flush says so.
func (s *spool) add(data []byte) span {
	at := span{s.size, len(data)}
	_, _ = s.writer.Write(data)
	s.size += int64(len(data))
	return at
}

// flush makes all spans readable.
func (s *spool) flush() error {
	if err := s.writer.Flush(); err != nil {
		return spoolError(err)
	}
	return nil
}

// Close removes the file.
func (s *spool) Close() error {
	err := s.file.Close()
	if s.unlinked {
		return err
	}
	return errors.Join(err, os.Remove(s.file.Name()))
}
