package main

import (
	"context"
	"io"

	"github.com/disqo/disqo/bench/compare"
)

func measureTransfer(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var o compare.TransferOptions
	f := flags("transfer", `Starts disqo, fills it with pipelined ADDJOB, runs disqo export, and imports the file into a new
cluster. It fails if the export or the import has less than a third of the rate of ADDJOB.`, stderr)
	f.StringVar(&o.Server, "server", "./disqo", "disqo's binary")
	f.StringVar(&o.Dir, "dir", "", "directory for temporary files (default: the system's)")
	f.StringVar(&o.Policy, "policy", "memory", "the nodes' append-only file: memory (none), everysec, always or auto")
	f.IntVar(&o.Nodes, "nodes", 1, "number of nodes")
	f.IntVar(&o.Jobs, "jobs", 1_000_000, "number of jobs")
	f.IntVar(&o.Size, "size", 128, "body size in bytes; bodies are JSON text")
	asJSON := f.Bool("json", false, "print the report as JSON")
	if err := parse(f, args); err != nil {
		return err
	}
	useOneThread()
	r, err := compare.Transfer(ctx, o)
	if err == nil {
		err = r.Err()
	}
	return write(stdout, r, *asJSON, err)
}
