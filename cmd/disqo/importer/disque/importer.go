// Package disque imports the unfinished jobs in Disque's append-only files.
//
// [Importer.Read] decides which jobs to import (plan.go), and [Importer.Put] adds them to a broker (put.go). A progress file lets an
// interrupted import resume (progress.go). Package disqueaof parses the files.
package disque

import (
	"io"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/cmd/disqo/importer/report"
)

// Options are the options and arguments of import-disque.
type Options struct {
	Broker    client.Options // how to reach it
	Files     []string       // Disque's append-only files
	Progress  string         // path of the progress file
	Into      string         // the directory of the embedded broker, if that is the target
	Replicate uint           // limit on the copies of each job; 0 for none
	DryRun    bool           // only report the plan
	Rewritten bool           // SHUTDOWN REWRITE-AOF wrote the files, so they show which jobs were delivered
	Resume    bool           // continue from the progress file
}

// Importer is one run of import-disque.
type Importer struct {
	*Options
	Now            func() time.Time
	Stdout, Stderr io.Writer
}

func (im *Importer) newReport() *report.Report {
	return report.New("import-disque", im.DryRun, im.Stdout, im.Stderr)
}
