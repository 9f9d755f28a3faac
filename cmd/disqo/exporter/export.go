// Package exporter implements the command export. export.go has its options and exit codes, pages.go reads the cluster, and
// output.go writes the file.
package exporter

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/cmd/disqo/importer/report"
	"github.com/disqo/disqo/server/dump"
)

const (
	usage = `Usage: disqo export [options] FILE

Saves a running cluster through any one of its nodes: jobs, lists, sorted sets,
settings, schedules, pauses, kept results and unique keys, from all databases.
Every job that exists throughout the export is in the file once.

FILE has one JSON object per line, and disqo import reads it. An existing FILE is
replaced only by a complete export. - is standard output.

`
	codes = `
Exit codes: 0 done
            1 the export failed, and FILE is unchanged
            2 with --force: a node did not answer, so jobs may be missing
`
)

const (
	exitDone = iota
	exitFailed
	exitIncomplete
)

type options struct {
	client.Options
	path     string
	selector dump.Selector
	force    bool
}

// Export is the command export. release is the version of this program. It returns an exit code.
func Export(release string, args []string, stdout, stderr io.Writer) int {
	o, err := parse(args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprint(stdout, usage)
		client.Describe(stdout, Flags())
		fmt.Fprint(stdout, codes)
		return exitDone
	}
	if err != nil {
		fmt.Fprintf(stderr, "disqo: export: %v; see disqo export --help\n", err)
		return exitFailed
	}
	ctx, stop := client.UntilSignal()
	defer stop()
	e := &exporter{options: o, report: report.New("export", false, stderr, stderr)}
	switch written, err := e.run(ctx, release, stdout); {
	case err != nil:
		if ctx.Err() != nil {
			err = report.ErrInterrupted
		}
		e.report.Line("disqo: export failed: %v", err)
		return exitFailed
	case len(e.missing) > 0:
		e.report.Line("disqo: export: %s is incomplete: no answer from %s", written, strings.Join(e.missing, " "))
		return exitIncomplete
	}
	return exitDone
}

// Flags returns the options of export, for help and shell completion.
func Flags() *flag.FlagSet { return flags(new(options)) }

func flags(o *options) *flag.FlagSet {
	appendTo := func(list *[]string) func(string) error {
		return func(value string) error {
			*list = append(*list, value)
			return nil
		}
	}
	f := flag.NewFlagSet("export", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.Func("from", "`host:port` of any node, or a URL with disqo://; the default is "+client.DefaultAddr, o.SetAddr)
	f.Func("pattern", "export only queues that match this `glob`; may be repeated", appendTo(&o.selector.Patterns))
	f.Func("state", "export only jobs in these `states`, separated by commas: queued, delayed, leased, dead, finished", appendTo(&o.selector.States))
	f.BoolVar(&o.force, "force", false, "if a node does not answer, save what the others have as FILE"+incompleteSuffix)
	o.Options.Flags(f)
	return f
}

func parse(args []string) (*options, error) {
	o := new(options)
	words, err := client.Parse(flags(o), args)
	if err != nil {
		return nil, err
	}
	if len(words) != 1 || words[0] == "" || strings.Contains(words[0], "://") {
		return nil, errors.New("name one file, or - for standard output, and give the broker with --from")
	}
	o.path = words[0]
	return o, cmp.Or(o.selector.Check(), o.Complete())
}
