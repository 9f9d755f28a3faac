package aof

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
)

// Backup describes a backup that was made.
type Backup struct {
	Segments int   // number of files
	Bytes    int64 // size of all files; the sealed ones share their space with the AOF until it drops them
}

// Backup makes a copy of the AOF in another directory: everything that was appended so far. The directory is
// made if it does not exist, and it must be empty. It must be on the same file system, because the sealed
// segments are linked, not copied. Afterwards the backup is durable and independent of this AOF. It can be
// opened where it is, or be copied elsewhere. Its last batch does not say that nothing is missing, because
// later records are.
//
// Records can be appended during a backup, but no segment is removed. An unfinished backup does not open, or has no
// records. After an error its files are removed if possible, and the directory stays. Backup stops early if
// ctx is done or the AOF ends.
//
// Errors: ErrBackup, ErrNotEmpty, ErrUnfinished, *FullError if there is no space for a new head, the error of
// ctx, the error that ended the AOF, and those of the file system, such as EXDEV.
func (l *Log) Backup(ctx context.Context, dir string) (*Backup, error) {
	if !l.backingUp.CompareAndSwap(false, true) {
		return nil, ErrBackup
	}
	defer l.backingUp.Store(false)
	if err := l.makeEmptyDir(dir); err != nil {
		return nil, err
	}
	l.dropMu.Lock()
	defer l.dropMu.Unlock()
	if changed := l.Verify(AllSegments); changed != nil {
		return nil, changed
	}
	w, err := l.sealForBackup()
	if err != nil {
		return nil, err
	}
	w.dir = dir
	if err := w.makeFiles(ctx); err != nil {
		return nil, errors.Join(err, removeFiles(l.opts.FS, dir, w.madeFiles))
	}
	return &w.report, nil
}

// makeEmptyDir makes a directory durably. If the directory exists, it must be empty.
func (l *Log) makeEmptyDir(dir string) error {
	if err := l.opts.FS.MkdirAll(dir); err != nil {
		return fmt.Errorf("aof: making %s: %w", dir, err)
	}
	if err := syncDir(l.opts.FS, filepath.Dir(dir)); err != nil {
		return err
	}
	names, err := l.opts.FS.List(dir)
	if err != nil {
		return fmt.Errorf("aof: reading %s: %w", dir, err)
	}
	if len(names) > 0 {
		return fmt.Errorf("%w: %s", ErrNotEmpty, dir)
	}
	return nil
}

// backupWriter makes the files of a backup.
type backupWriter struct {
	log       *Log
	dir       string
	sealed    []SealedSegment
	head      segmentHeader // of the backup's own head
	batch     batchHeader   // the only batch in that head
	madeFiles []string      // names in dir
	report    Backup
}

// sealForBackup seals everything that was appended so far. It also prepares the head of the backup, which has
// the same number as the new head of the AOF. The caller holds dropMu.
func (l *Log) sealForBackup() (*backupWriter, error) {
	now := l.opts.Now()
	if err := l.acquire(); err != nil {
		return nil, err
	}
	defer l.release()
	if !l.imageComplete {
		return nil, ErrUnfinished
	}
	if l.spareBlocked != nil {
		return nil, l.spareBlocked // the rest of the head is needed
	}
	if l.headUsed > SegmentHeader || len(l.buffer) > BatchHeader {
		if err := l.flushDurably(batchNote{}); err != nil {
			return nil, err
		}
		if err := l.rotate(0, false); err != nil {
			return nil, err
		}
	}
	number := l.head.number
	return &backupWriter{
		log: l, sealed: slices.Clone(l.sealed),
		head: segmentHeader{number: number, previous: number - 1, epoch: l.epoch, created: now, salt: l.salt},
		batch: batchHeader{
			seq: l.seq + 1, segment: number, first: l.first, synced: SegmentHeader, flags: FlagImage, time: now,
			sum: checksum(nil),
		},
	}, nil
}

// makeFiles makes the files of the backup and then syncs the directory. Until all files are there, the backup
// does not open: the head names the oldest segment, so a missing segment is noticed. If the head is missing,
// the last sealed segment has no successor, which is noticed too. The head is made and synced first, so it is
// never there without its contents.
func (w *backupWriter) makeFiles(ctx context.Context) error {
	if err := w.makeHead(); err != nil {
		return err
	}
	for _, s := range w.sealed {
		if err := w.checkEnded(ctx); err != nil {
			return err
		}
		if err := w.linkSegment(s); err != nil {
			return err
		}
	}
	return syncDir(w.log.opts.FS, w.dir)
}

// checkEnded returns the reason to stop the backup early, or nil.
func (w *backupWriter) checkEnded(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("aof: the backup was given up: %w", err)
	}
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	if w.log.closing {
		return ErrClosed
	}
	return w.log.err
}

// makeHead makes the head of the backup and syncs it. It is not a file of the AOF. Whoever opens the backup
// writes only to this file.
func (w *backupWriter) makeHead() error {
	b := append(w.head.encode(), make([]byte, BatchHeader)...)
	w.batch.encode(b[SegmentHeader:], w.head.salt)
	name := segmentName(w.head.number)
	path := join(w.dir, name)
	f, err := w.log.opts.FS.Create(path)
	if err != nil {
		return fmt.Errorf("aof: making %s: %w", path, err)
	}
	w.madeFiles = append(w.madeFiles, name)
	if err = writeFull(f, b, 0); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("aof: writing %s: %w", path, err)
	}
	w.count(int64(len(b)))
	return nil
}

// linkSegment links a sealed segment into the backup.
func (w *backupWriter) linkSegment(s SealedSegment) error {
	name := segmentName(s.Number)
	if err := w.log.opts.FS.Link(w.log.path(name), join(w.dir, name)); err != nil {
		return fmt.Errorf("aof: linking %s into %s: %w", w.log.path(name), w.dir, err)
	}
	w.madeFiles = append(w.madeFiles, name)
	w.count(s.Bytes)
	return nil
}

func (w *backupWriter) count(bytes int64) {
	w.report.Segments++
	w.report.Bytes += bytes
}
