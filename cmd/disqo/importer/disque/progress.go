package disque

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/disqo/disqo/cmd/disqo/importer/disqueaof"
)

// progressFile records which jobs were put into the broker. After an interruption, --resume reads it and does not put
// these jobs again. It is a text file with one line for each event:
//
//	old-id new-id   the job was put into the broker and has this new id
//	old-id ?        the job is about to be sent; only for jobs with RETRY 0
//	old-id -        the broker rejected the job, or the import has taken it back
//
// If the last event of a job is ?, the broker may have the job. Such a job has RETRY 0 (at most once), so --resume does
// not send it again. Jobs with another RETRY have no ? line. --resume sends them again if their reply was lost, so they
// can be there twice.
type progressFile struct {
	f    *os.File
	out  *bufio.Writer
	past map[disqueaof.ID]bool // jobs of earlier runs; true if the broker certainly has the job, false if it may have it
}

// openProgressFile creates the file. If resume is true, it opens the existing file instead.
func openProgressFile(path string, resume bool) (*progressFile, error) {
	mode := os.O_RDWR | os.O_CREATE | os.O_EXCL
	if resume {
		mode = os.O_RDWR
	}
	f, err := os.OpenFile(path, mode, 0o600)
	switch {
	case errors.Is(err, fs.ErrExist):
		return nil, fmt.Errorf("%s says that an import has begun: --resume goes on with it; to put all jobs once more, or elsewhere, name another file by --progress", path)
	case err != nil && resume:
		return nil, fmt.Errorf("--resume goes on with what a --progress file says: %w", err)
	case err != nil:
		return nil, fmt.Errorf("which jobs were put cannot be kept, see --progress: %w", err)
	}
	l := &progressFile{f: f, out: bufio.NewWriter(f), past: map[disqueaof.ID]bool{}}
	if err := l.load(); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return l, nil
}

// load reads the events of earlier runs. If the last line is incomplete, load removes it.
func (l *progressFile) load() error {
	in := bufio.NewReader(l.f)
	size := int64(0)
	for n := 1; ; n++ {
		line, err := in.ReadSlice('\n')
		if errors.Is(err, io.EOF) {
			if err := l.f.Truncate(size); err != nil {
				return err
			}
			_, err = l.f.Seek(size, io.SeekStart)
			return err
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
		id, what, ok := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
		if !ok || len(id) != disqueaof.IDLen || len(what) != 1 && len(what) != disqueaof.IDLen {
			return fmt.Errorf("line %d is none of a --progress file", n)
		}
		size += int64(len(line))
		if string(what) == "-" {
			delete(l.past, disqueaof.ID(id))
		} else {
			l.past[disqueaof.ID(id)] = string(what) != "?"
		}
	}
}

// note records an event. The event is in the file after the next flush, which also returns any error.
func (l *progressFile) note(j *disqueaof.Job, what string) {
	_, _ = l.out.Write(j.ID[:])
	_, _ = l.out.WriteString(" " + what + "\n")
}

// begin records that jobs are about to be sent. When begin returns, the record is on disk.
func (l *progressFile) begin(jobs []*disqueaof.Job) error {
	once := false
	for _, j := range jobs {
		if j.Retry == 0 {
			l.note(j, "?")
			once = true
		}
	}
	if !once {
		return nil
	}
	return l.sync()
}

func (l *progressFile) sync() error {
	if err := l.flush(); err != nil {
		return err
	}
	return l.f.Sync()
}

func (l *progressFile) flush() error {
	if err := l.out.Flush(); err != nil {
		return fmt.Errorf("which jobs were put: %w", err)
	}
	return nil
}

func (l *progressFile) close() error {
	return errors.Join(l.flush(), l.f.Close())
}
