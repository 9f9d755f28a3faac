package disque

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"

	"github.com/disqo/disqo/cmd/disqo/importer/disqueaof"
)

// decision says whether a live job is imported, and if not, why.
type decision int

const (
	toPut          decision = iota
	ttlOver                 // Disque would not load it either
	wasDelivered            // RETRY 0 (at most once), and delivered
	mayBeDelivered          // RETRY 0 (at most once), and unknown whether it was delivered
	decisionCount
)

// Plan lists the jobs of the files and what happens to each of them.
type Plan struct {
	files      []fileStats
	Jobs       []*disqueaof.Job // jobs to put, in the order of their creation
	rest       []*disqueaof.Job // jobs that are left out
	counts     [decisionCount]int
	duplicates int // jobs that were also in an earlier file
}

// fileStats has the size of a file and its numbers of commands and jobs.
type fileStats struct {
	path                        string
	loaded, removed, size, live int64
}

// Read reads the files and decides which jobs to put. Errors name the file, and say what to do if that is not obvious.
func (im *Importer) Read() (*Plan, error) {
	p := &Plan{}
	all := map[disqueaof.ID]*disqueaof.Job{}
	for _, path := range im.Files {
		l, err := im.readFile(path)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if im.Rewritten && l.Removed > 0 {
			return nil, fmt.Errorf("%s was not written by SHUTDOWN REWRITE-AOF alone, as it has DELJOB: do without --rewritten", path)
		}
		p.files = append(p.files, fileStats{path, l.Loaded, l.Removed, l.Size, int64(len(l.Jobs))})
		for id, j := range l.Jobs {
			if all[id] != nil {
				p.duplicates++
				continue
			}
			all[id] = j
		}
	}
	now := im.Now().UnixMilli()
	for _, j := range all {
		f := decide(j, now, im.Rewritten)
		p.counts[f]++
		if f == toPut {
			p.Jobs = append(p.Jobs, j)
		} else {
			p.rest = append(p.rest, j)
		}
	}
	slices.SortFunc(p.Jobs, func(a, b *disqueaof.Job) int {
		return cmp.Or(cmp.Compare(a.Created, b.Created), bytes.Compare(a.ID[:], b.ID[:]))
	})
	return p, nil
}

// readFile reads a file. It prints a warning if the last command is incomplete.
func (im *Importer) readFile(path string) (*disqueaof.Log, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	r := im.newReport()
	l, err := disqueaof.Read(f, func(done int64, live int) {
		r.Progress(done, info.Size(), fmt.Sprintf("of %s read, %d jobs live", path, live))
	})
	r.EndProgress()
	switch corrupt, isCorrupt := errors.AsType[*disqueaof.CorruptError](err); {
	case isCorrupt && corrupt.Offset == 0:
		return nil, fmt.Errorf("%w\nThis is no append-only file of Disque. One of disque-module begins with a snapshot of Redis, which is not understood", err)
	case isCorrupt:
		return nil, fmt.Errorf("%w\nTo import what stands before that: head -c %d %s > before.aof", err, corrupt.Offset, path)
	case err != nil:
		return nil, err
	}
	if l.Cut > 0 {
		fmt.Fprintf(im.Stderr, "disqo: import-disque: %s: warning: the last command, at offset %d, is cut after %d bytes, as when a node is killed: it is left out\n",
			path, l.Size, l.Cut)
	}
	return l, nil
}

// decide returns what happens to a job at time now, in Unix milliseconds. Disque does not log deliveries. If a node was
// killed and started again, all its at-most-once jobs are active, delivered or not. Only the queued and the delayed
// ones are certainly not delivered.
func decide(j *disqueaof.Job, now int64, rewritten bool) decision {
	ttl, delay := remaining(j, now)
	switch {
	case ttl == 0:
		return ttlOver
	case j.Retry > 0:
		return toPut
	case j.Delivered:
		return wasDelivered
	case rewritten && (j.State == disqueaof.Queued || delay > 0):
		return toPut
	}
	return mayBeDelivered
}

// remaining returns the seconds that are left of a job's TTL and DELAY at time now, in Unix milliseconds. It rounds up.
// ttl is 0 if the TTL is over. Otherwise ttl is greater than delay.
func remaining(j *disqueaof.Job, now int64) (ttl, delay int64) {
	ttl = min(max(0, (j.Expires*1000-now+999)/1000), math.MaxUint32)
	if ttl == 0 || j.State == disqueaof.Queued || j.Delivered {
		return ttl, 0
	}
	queued := int64(j.Created/1e6) + int64(j.Delay)*1000
	delay = max(0, (queued-now+999)/1000)
	return ttl, min(delay, int64(j.Delay), ttl-1)
}
