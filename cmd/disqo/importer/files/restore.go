// Package files imports backups: the files of disqo export, and the folders of BACKUP.
//
// Package archive checks and orders their records. [Restorer] sends them to the broker in batches (send.go), and counts what became of
// them (batch.go). The broker recognizes what it already has, so an interrupted import needs no progress file.
package files

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"path/filepath"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/cmd/disqo/importer/archive"
	"github.com/disqo/disqo/cmd/disqo/importer/report"
	"github.com/disqo/disqo/cmd/disqo/importer/target"
	"github.com/disqo/disqo/server/dump"
)

// Options say what to import.
type Options struct {
	Paths      []string // files and folders; "-" is standard input
	Select     dump.Selector
	Filtered   bool // lines were removed on purpose
	AtMostOnce bool // also import jobs with RETRY 0
}

// Flags adds the options that only backups have to f.
func (o *Options) Flags(f *flag.FlagSet) {
	f.Func("state", "import only the jobs of a backup in these `states`, with commas: queued, delayed, leased, dead, finished", func(states string) error {
		o.Select.States = append(o.Select.States, states)
		return nil
	})
	f.BoolVar(&o.Filtered, "filtered", false, "accept a file from which you have removed lines, for example with jq")
	f.BoolVar(&o.AtMostOnce, "at-most-once", false, "also import a backup's jobs with RETRY 0, although they may have run since")
}

// Restorer is one run of import from backups.
type Restorer struct {
	From           Options
	To             client.Options
	DryRun         bool // only ask the broker what it would do
	Force          bool // go on without a majority of the nodes
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Run imports the selected records. began reports whether it may have changed anything.
func (r *Restorer) Run(ctx context.Context) (began bool, err error) {
	out := report.New("import", r.DryRun, r.Stdout, r.Stderr)
	a, err := r.open(ctx, out)
	if err != nil {
		return false, err
	}
	defer func() { _ = a.Close() }()
	b, err := target.Dial(ctx, &r.To)
	if err != nil {
		return false, err
	}
	defer b.Close()
	if !r.DryRun {
		b.WarnWithoutAOF(r.Stderr)
	}
	out.Done(nouns[dump.Job], 0) // the summary always begins with the jobs
	for queue := range a.Outdated {
		out.Skip(nouns[dump.Job], skipReasons[dump.KeyTaken], example(queue), 1)
	}
	a.PrepareLists(b.Now().UnixNano())
	s := newSender(target.NewWriter(b), r.commandOptions(), out, a.Len())
	if !r.DryRun {
		err = s.hold(ctx, a.FullPauses())
	}
	if err == nil {
		err = s.sendAll(ctx, guardExpiries(a))
	}
	if err != nil && !s.began {
		out.EndProgress()
		return false, err
	}
	if err != nil {
		out.Fail("record", "the import stopped before the broker confirmed them", "", s.total-s.counted)
	}
	return !r.DryRun, cmp.Or(err, out.Finish())
}

// open checks all files.
func (r *Restorer) open(ctx context.Context, out *report.Report) (*archive.Archive, error) {
	defer out.EndProgress()
	a, err := archive.Open(ctx, r.From.Paths, archive.Options{
		Select: r.From.Select, Filtered: r.From.Filtered, Stdin: r.Stdin,
		Progress: func(done, total int64) { out.Progress(done, total, "of the bytes checked") },
	})
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return nil, report.ErrInterrupted
	case filepath.Ext(r.From.Paths[0]) == ".aof":
		return nil, fmt.Errorf("%w (for files of Disque, use disqo import-disque)", err)
	default:
		return nil, err
	}
	for _, text := range a.Warnings() {
		out.Warn("%s", text)
	}
	switch {
	case a.Len() > 0:
	case len(r.From.Select.Words()) > 0:
		out.Warn("nothing in the backup matches --pattern and --state")
	default:
		out.Warn("the backup has no jobs and no settings")
	}
	return a, nil
}

// commandOptions returns the options of IMPORT.
func (r *Restorer) commandOptions() (words []string) {
	if r.DryRun {
		words = append(words, "DRYRUN")
	}
	if r.From.AtMostOnce {
		words = append(words, "ATMOSTONCE")
	}
	if r.Force {
		words = append(words, "FORCE")
	}
	return words
}
