package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// Options say how Open reads.
type Options struct {
	Select   dump.Selector
	Filtered bool                    // files need no header, no end and no matching count
	Stdin    io.Reader               // what the path "-" reads
	Progress func(done, total int64) // bytes of the file or folder that is being checked; may be nil
}

// Entry is a record of an Archive.
type Entry struct {
	Type  dump.Type
	ID    jobid.ID
	Queue string // the full name
	Line  []byte // ends in "\n"; valid during the call that got it
	Waits bool   // it is the job of a batch that waits for its tasks
}

// Archive has the selected records of some files and folders. If several files have an ID, the first counts; but see latest.go.
type Archive struct {
	options  Options
	files    []*os.File
	closers  []io.Closer
	index    index
	queues   []string
	warnings []string
	pauses   []dump.Record     // see FullPauses
	stacks   map[listName]bool // the lists whose consumers take from the tail

	queueNumbers map[string]uint32 // only during Open
}

// Open checks files and folders completely. An error names the path, and the line if there is one.
func Open(ctx context.Context, paths []string, o Options) (*Archive, error) {
	if o.Progress == nil {
		o.Progress = func(_, _ int64) {}
	}
	a := &Archive{options: o, queueNumbers: map[string]uint32{}, stacks: map[listName]bool{}}
	a.index.latest.numbers = map[subject]uint32{}
	if err := a.read(ctx, paths); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	a.queueNumbers = nil
	a.index.latest.numbers = nil
	a.index.sort()
	a.shiftTies()
	return a, nil
}

func (a *Archive) read(ctx context.Context, paths []string) error {
	var folders []string
	for _, path := range paths {
		if info, err := os.Stat(path); path != "-" && err == nil && info.IsDir() {
			folders = append(folders, path)
		} else if err := a.readFile(ctx, path); err != nil {
			return err
		}
	}
	if len(folders) == 0 {
		return nil
	}
	return a.readFolders(ctx, folders)
}

// add indexes a line of the latest file, if its record is selected. savedAt is the time of its backup, or 0.
func (a *Archive) add(r *dump.Record, line span, savedAt unit.Millis) {
	if !a.options.Select.Selects(r) {
		return
	}
	if r.Type == dump.Pause && r.Pause == "all" {
		a.pauses = append(a.pauses, dump.Record{Type: r.Type, DB: r.DB, Queue: slices.Clone(r.Queue), Pause: r.Pause, PauseLeft: r.PauseLeft})
	}
	name := r.StoreName()
	queue, known := a.queueNumbers[string(name)]
	if !known {
		queue = uint32(len(a.queues))
		a.queues = append(a.queues, string(name))
		a.queueNumbers[a.queues[queue]] = queue
	}
	l := location{
		place: int64(r.Place()), savedAt: savedAt, line: line, id: r.ID, queue: queue, file: uint32(len(a.files) - 1), kind: r.Type, stage: stageOf(r),
		subject: a.index.latest.note(r, a.queues[queue], savedAt, a.index.count), undated: savedAt != 0 && lacksTime(r),
	}
	if r.Type == dump.Schedule {
		l.place = int64(l.subject) // the first definition stays the first, even if its latest record is in the last file
	}
	a.noteList(r, &l)
	a.index.add(l)
}

// stageOf returns the type in whose turn a record is imported. A pause that lets jobs in comes first, so that no worker gets them.
// A batch of tasks comes after all other jobs and results, because its worker takes a missing task for lost.
func stageOf(r *dump.Record) dump.Type {
	if letsIn := r.Pause == "" || r.Pause == "out"; r.Type == dump.Pause && letsIn {
		return dump.Header
	}
	if r.Type == dump.Job && bytes.HasPrefix(r.Body, []byte(`{"task":"disqo.batch"`)) && bytes.Contains(r.Body, []byte(`"waiting":["`)) {
		return dump.Key
	}
	return r.Type
}

// Each yields the records in the order of stageOf, and jobs from the oldest on. So consumers that run during the import get them in
// order. It stops at the first error.
func (a *Archive) Each(yield func(Entry) error) (err error) {
	var line []byte
	ahead := newReadAhead(int(a.index.runs))
	for _, key := range a.index.order {
		at := a.index.at(key.number)
		if line, err = ahead.read(a.files[at.file], at.run, at.line, line); err != nil {
			return err
		}
		if at.undated {
			if line, err = addTime(line, at.savedAt); err != nil {
				return err
			}
		}
		if at.shift != 0 {
			line = dump.AddShift(line, at.shift)
		}
		line = append(line, '\n')
		if err := yield(Entry{at.kind, at.id, a.queues[at.queue], line, at.kind == dump.Job && at.stage != dump.Job}); err != nil {
			return err
		}
	}
	return nil
}

// FullPauses returns the records that pause a queue in both directions. Each yields them last.
func (a *Archive) FullPauses() []dump.Record { return a.pauses }

// Len returns how many records Each yields.
func (a *Archive) Len() int64 { return int64(len(a.index.order)) }

// Warnings returns the reasons why the archive may lack jobs of its cluster.
func (a *Archive) Warnings() []string { return a.warnings }

func (a *Archive) warn(format string, args ...any) {
	a.warnings = append(a.warnings, fmt.Sprintf(format, args...))
}

// Close closes the files, and removes the temporary ones.
func (a *Archive) Close() (err error) {
	for _, c := range a.closers {
		err = errors.Join(err, c.Close())
	}
	a.closers = nil
	return err
}
