package importer

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/cmd/disqo/importer/disque"
	"github.com/disqo/disqo/cmd/disqo/importer/disqueaof"
	"github.com/disqo/disqo/server"
)

const (
	disqueUsage = `Usage: disqo import-disque [options] file.aof ...

Imports the unfinished jobs in Disque's append-only files into a running broker,
or into a new append-only file (--into). Stop Disque first. For a cluster, name
the files of all nodes in one command, so that each job is imported only once.

Jobs get new IDs. They keep their queue, body, RETRY and REPLICATE, and the
remainder of their TTL and DELAY.

`
	disqueCodes = `
Exit codes: 0 done
            1 nothing was imported: wrong usage, no broker, or a file cannot be read
            2 interrupted: run the same command again with --resume
            3 nothing was imported: a file is corrupt
`
)

// ImportDisque puts the jobs of Disque's append-only files into a broker. It returns an exit code. build describes the
// embedded broker that --into starts.
func ImportDisque(build server.Build, args []string, stdout, stderr io.Writer) int {
	o, err := parseDisque(args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprint(stdout, disqueUsage)
		client.Describe(stdout, DisqueFlags())
		fmt.Fprint(stdout, disqueCodes)
		return importDone
	}
	if err != nil {
		fmt.Fprintf(stderr, "disqo: import-disque: %v; see disqo import-disque --help\n", err)
		return importFailed
	}
	im := &disque.Importer{Options: o, Now: time.Now, Stdout: stdout, Stderr: stderr}
	return runDisque(im, build)
}

// DisqueFlags returns the options of import-disque, for help and shell completion.
func DisqueFlags() *flag.FlagSet { return disqueFlags(new(disque.Options)) }

func disqueFlags(o *disque.Options) *flag.FlagSet {
	f := brokerFlags("import-disque", &o.Broker)
	f.StringVar(&o.Into, "into", "", "write a new append-only file in this `directory` instead of connecting to a broker; "+
		"then start one node with it as dir, and with appendonly yes")
	f.BoolVar(&o.DryRun, "dry-run", false, "report the jobs and what would be lost, but import nothing")
	f.UintVar(&o.Replicate, "replicate", 0, "make at most this `number` of copies of each job")
	f.BoolVar(&o.Rewritten, "rewritten", false, "also import queued and delayed jobs with RETRY 0; use this only after SHUTDOWN REWRITE-AOF, "+
		"because Disque does not otherwise record which of them it has delivered")
	f.StringVar(&o.Progress, "progress", "", "`file` that records the old and new ID of each imported job (default: the first file's name plus .imported)")
	f.BoolVar(&o.Resume, "resume", false, "continue an interrupted import")
	return f
}

// parseDisque reads the command line. Options can also stand after files.
func parseDisque(args []string) (*disque.Options, error) {
	o := new(disque.Options)
	var err error
	if o.Files, err = client.Parse(disqueFlags(o), args); err != nil {
		return nil, err
	}
	if len(o.Files) == 0 {
		return nil, errors.New("which file?")
	}
	if o.Progress == "" {
		o.Progress = o.Files[0] + ".imported"
	}
	if err := o.Broker.Complete(); err != nil || o.Into == "" {
		return o, err
	}
	if o.Broker.Addr != client.DefaultAddr || o.Broker.User != "" || o.Broker.TLS || o.Replicate > 1 {
		return nil, errors.New("--into asks no broker, and makes the file of one node: leave out --to, --user, --tls and --replicate")
	}
	o.Replicate = 1
	return o, nil
}

// runDisque reads the files and puts their jobs into the broker. It returns an exit code.
func runDisque(im *disque.Importer, build server.Build) int {
	p, err := im.Read()
	if err != nil {
		fmt.Fprintf(im.Stderr, "disqo: import-disque: %v\n", err)
		if _, ok := errors.AsType[*disqueaof.CorruptError](err); ok {
			return importCorrupt
		}
		return importFailed
	}
	p.Print(im.Stdout)
	if im.DryRun {
		p.Details(im.Stdout)
		return importDone
	}
	ctx, stop := client.UntilSignal()
	defer stop()
	put, err := putInto(ctx, im, p, build)
	if put == nil {
		fmt.Fprintf(im.Stderr, "disqo: import-disque: nothing was put: %v\n", err)
		return importFailed
	}
	put.Print(im.Stdout)
	if err != nil {
		fmt.Fprintf(im.Stderr, "disqo: import-disque stopped: %v\n", err)
		put.Advise(im.Stderr)
		return importStopped
	}
	return importDone
}

// putInto puts the jobs into the broker, or into a new append-only file if --into is set. If the outcome is nil, no job
// was put.
func putInto(ctx context.Context, im *disque.Importer, p *disque.Plan, build server.Build) (*disque.Outcome, error) {
	if im.Into == "" {
		return im.Put(ctx, p)
	}
	b, err := startEmbedded(build, im.Into, im.Resume, im.Stderr)
	if err != nil {
		return nil, err
	}
	im.Broker = client.Options{Addr: b.addr}
	o, err := im.Put(ctx, p)
	return o, errors.Join(err, b.stop())
}
