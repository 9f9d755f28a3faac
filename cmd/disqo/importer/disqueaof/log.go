package disqueaof

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Log is the result of executing all commands of a file.
type Log struct {
	Jobs    map[ID]*Job // live jobs, even if their TTL has ended
	Loaded  int64       // number of LOADJOBs
	Removed int64       // number of DELJOBs
	Size    int64       // bytes of all complete commands
	Cut     int64       // bytes of an incomplete command at the end, which was not executed; 0 = there is none
}

// CorruptError says that Disque did not write the file like this.
type CorruptError struct {
	Offset int64 // start of the first invalid command
	Err    error // what is wrong with the command
}

// Error returns the offset and the reason.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("corrupt at offset %d: %v", e.Offset, e.Err)
}

// Unwrap returns the reason.
func (e *CorruptError) Unwrap() error { return e.Err }

// progressInterval is how many commands are executed between two calls of progress.
const progressInterval = 256

// Read executes the commands of a log. It keeps the live jobs in memory. In addition it needs about twice the size of
// the longest command, which has at most about 1 GiB.
//
// Read calls progress from time to time with the number of bytes read and of live jobs.
//
// An incomplete command at the end is not an error, because a killed node leaves such a file. Errors are a
// *CorruptError, or come from in.
func Read(in io.Reader, progress func(done int64, live int)) (*Log, error) {
	r := newReader(in)
	l := &Log{Jobs: map[ID]*Job{}}
	for n := 0; ; n++ {
		if n%progressInterval == 0 {
			progress(r.offset, len(l.Jobs))
		}
		args, err := r.next()
		switch {
		case errors.Is(err, io.EOF):
			return l, nil
		case errors.Is(err, errTruncated):
			if err = r.checkTruncated(args); err == nil {
				l.Cut = r.offset - l.Size
				return l, nil
			}
		case err == nil:
			err = l.execute(args)
		}
		if failed, ok := errors.AsType[*inputError](err); ok {
			return nil, fmt.Errorf("at offset %d: %w", r.offset, failed.err)
		}
		if err != nil {
			return nil, &CorruptError{l.Size, err}
		}
		l.Size = r.offset
	}
}

// checkTruncated returns an error if the incomplete last command is longer than Disque's commands can be. Without this
// check, a wrong length in the middle of the file would hide all commands after it.
func (r *reader) checkTruncated(args [][]byte) error {
	if len(args) < 2 {
		return nil
	}
	last := args[len(args)-1]
	says := r.declaredSize()
	switch name(args) {
	case "LOADJOB":
		if len(last) < atID {
			return nil
		}
		if n := int64(binary.LittleEndian.Uint32(last)) + atID; n != int64(says) {
			return fmt.Errorf("LOADJOB of %d bytes: %w: %d", says, errLength, n)
		}
	default:
		if says > IDLen {
			return fmt.Errorf("%s: an argument of %d bytes", name(args), says)
		}
	}
	return nil
}

func name(args [][]byte) string { return strings.ToUpper(string(args[0])) }

// execute applies a command like Disque does when it loads the file.
func (l *Log) execute(args [][]byte) error {
	switch name(args) {
	case "LOADJOB":
		if len(args) != 2 {
			return fmt.Errorf("LOADJOB has %d arguments, not one", len(args)-1)
		}
		return l.addJob(args[1])
	case "DELJOB", "ACKJOB":
		l.Removed++
		return forEachID(args, func(id ID) { delete(l.Jobs, id) })
	case "DEQUEUE":
		return forEachID(args, l.markTaken)
	case "SELECT":
		return nil
	}
	return fmt.Errorf("%.60q is no command of an append-only file of Disque", args[0])
}

// addJob adds a job. As in Disque, a known job does not change.
func (l *Log) addJob(serialized []byte) error {
	l.Loaded++
	j, err := ParseJob(bytes.Clone(serialized))
	if err != nil {
		return fmt.Errorf("LOADJOB: %w", err)
	}
	if _, known := l.Jobs[j.ID]; !known && j.State != Acked {
		l.Jobs[j.ID] = j
	}
	return nil
}

// markTaken records that a job has left its queue. Only disque-module writes this, after GETJOB.
func (l *Log) markTaken(id ID) {
	if j := l.Jobs[id]; j != nil {
		j.State = Active
		j.Delivered = true
	}
}

// forEachID calls do with each ID in the arguments of a command.
func forEachID(args [][]byte, do func(ID)) error {
	for _, a := range args[1:] {
		id, err := parseID(a)
		if err != nil {
			return fmt.Errorf("%s: %w", name(args), err)
		}
		do(id)
	}
	return nil
}
