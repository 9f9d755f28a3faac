package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os/signal"
	"syscall"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/server/disqueaof"
)

const (
	importUsage = `Usage: disqo import-disque [options] file.aof ...

Imports the unfinished jobs in Disque's append-only files into a running broker,
or into a new append-only file (--into). Stop Disque first. For a cluster, name
the files of all nodes in one command, so that each job is imported only once.

Jobs get new IDs. They keep their queue, body, RETRY and REPLICATE, and the
remainder of their TTL and DELAY.

`
	importCodes = `
Exit codes: 0 done
            1 nothing was imported: wrong usage, no broker, or a file cannot be read
            2 interrupted: run the same command again with --resume
            3 nothing was imported: a file is corrupt
`
)

// Exit codes of import and import-disque.
const (
	importDone = iota
	importFailed
	importStopped
	importCorrupt
)

// importOptions are the options and arguments of import-disque.
type importOptions struct {
	client.Options
	files                     []string
	progress, into            string
	replicate                 uint
	dryRun, rewritten, resume bool
}

// importer is one run of import-disque. Tests set its clock and output.
type importer struct {
	*importOptions
	now            func() time.Time
	stdout, stderr io.Writer
}

// importDisque puts the jobs of Disque's append-only files into a broker. It returns an exit code.
func importDisque(args []string, stdout, stderr io.Writer) int {
	o, err := parseImport(args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprint(stdout, importUsage)
		client.Describe(stdout, importFlags(new(importOptions)))
		fmt.Fprint(stdout, importCodes)
		return importDone
	}
	if err != nil {
		fmt.Fprintf(stderr, "disqo: import-disque: %v; see disqo import-disque --help\n", err)
		return importFailed
	}
	im := &importer{importOptions: o, now: time.Now, stdout: stdout, stderr: stderr}
	return im.run()
}

// brokerFlags returns the options of a command that say how to reach the broker.
func brokerFlags(command string, o *client.Options) *flag.FlagSet {
	f := flag.NewFlagSet(command, flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.StringVar(&o.Addr, "to", client.DefaultAddr, "`host:port` of the broker; the default is "+client.DefaultAddr)
	o.Flags(f)
	return f
}

// importFlags returns the options of import-disque.
func importFlags(o *importOptions) *flag.FlagSet {
	f := brokerFlags("import-disque", &o.Options)
	f.StringVar(&o.into, "into", "", "write a new append-only file in this `directory` instead of connecting to a broker; "+
		"then start one node with it as dir, and with appendonly yes")
	f.BoolVar(&o.dryRun, "dry-run", false, "report the jobs and what would be lost, but import nothing")
	f.UintVar(&o.replicate, "replicate", 0, "make at most this `number` of copies of each job")
	f.BoolVar(&o.rewritten, "rewritten", false, "also import queued and delayed jobs with RETRY 0; use this only after SHUTDOWN REWRITE-AOF, "+
		"because Disque does not otherwise record which of them it has delivered")
	f.StringVar(&o.progress, "progress", "", "`file` that records the old and new ID of each imported job (default: the first file's name plus .imported)")
	f.BoolVar(&o.resume, "resume", false, "continue an interrupted import")
	return f
}

// parseImport reads the command line. Options can also stand after files.
func parseImport(args []string) (*importOptions, error) {
	o := new(importOptions)
	var err error
	if o.files, err = client.Parse(importFlags(o), args); err != nil {
		return nil, err
	}
	if len(o.files) == 0 {
		return nil, errors.New("which file?")
	}
	if o.progress == "" {
		o.progress = o.files[0] + ".imported"
	}
	if err := o.Complete(); err != nil || o.into == "" {
		return o, err
	}
	if o.Addr != client.DefaultAddr || o.User != "" || o.TLS || o.replicate > 1 {
		return nil, errors.New("--into asks no broker, and makes the file of one node: leave out --to, --user, --tls and --replicate")
	}
	o.replicate = 1
	return o, nil
}

// untilSignal returns a context that the first signal ends. A second one kills the process.
func untilSignal() (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// run reads the files and puts their jobs into the broker. It returns an exit code.
func (im *importer) run() int {
	p, err := im.read()
	if err != nil {
		fmt.Fprintf(im.stderr, "disqo: import-disque: %v\n", err)
		if corrupt := (*disqueaof.CorruptError)(nil); errors.As(err, &corrupt) {
			return importCorrupt
		}
		return importFailed
	}
	p.print(im.stdout)
	if im.dryRun {
		p.details(im.stdout)
		return importDone
	}
	ctx, stop := untilSignal()
	defer stop()
	put, err := im.putInto(ctx, p)
	if put == nil {
		fmt.Fprintf(im.stderr, "disqo: import-disque: nothing was put: %v\n", err)
		return importFailed
	}
	put.print(im.stdout)
	if err != nil {
		fmt.Fprintf(im.stderr, "disqo: import-disque stopped: %v\n", err)
		put.advise(im.stderr)
		return importStopped
	}
	return importDone
}
