package compare

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/disqo/disqo/bench/bounds"
	"github.com/disqo/disqo/bench/load"
	"github.com/disqo/disqo/server/tests/process"
)

// TransferOptions are the options of Transfer.
type TransferOptions struct {
	Server string // the path of the binary
	Dir    string // for the export and the files of the nodes; "": the system's directory for temporary files
	Policy string // of the nodes' logs: memory, everysec, always or auto
	Nodes  int    // 1 to 7
	Jobs   int    // 1 to 100 million; rounded up to whole writes
	Size   int    // length of a body in bytes, as in load.Options
}

const (
	transferDepth    = 1000 // ADDJOBs in one write
	transferSlowdown = 3    // an export or an import may take so many times as long as the ADDJOBs
)

// typicalJob is a body of 128 bytes. An export must escape its quotes, which costs more than base64 does for a binary body.
const typicalJob = `{"class":"SendInvoice","args":[48213,"ann@example.com"],"retry":true,"jid":"b4a577edbccf1d805744efa9","created_at":1767225600.1}`

// jsonBody repeats or cuts typicalJob to a size.
func jsonBody(size int) string { return strings.Repeat(typicalJob, size/len(typicalJob)+1)[:size] }

// TransferReport has the times that the same jobs took to be added, exported and imported.
type TransferReport struct {
	Jobs   int           `json:"jobs"`
	Add    time.Duration `json:"add_ns"`
	Export time.Duration `json:"export_ns"`
	Import time.Duration `json:"import_ns"`
}

func (r TransferReport) String() string {
	var text strings.Builder
	row := func(name string, took time.Duration) {
		if seconds := took.Seconds(); seconds > 0 {
			fmt.Fprintf(&text, "%-7s %7.2f s %9.0f jobs/s %4.0f%%\n", name, seconds, float64(r.Jobs)/seconds, 100*r.Add.Seconds()/seconds)
		}
	}
	row("ADDJOB", r.Add)
	row("export", r.Export)
	row("import", r.Import)
	return text.String()
}

// Err returns an error if the export or the import was too slow.
func (r TransferReport) Err() error {
	if max(r.Export, r.Import) > transferSlowdown*r.Add {
		return fmt.Errorf("the export or the import took more than %d times as long as pipelined ADDJOB", transferSlowdown)
	}
	return nil
}

// Transfer fills a cluster through one pipelined connection, exports it, and imports the file into a new cluster.
// After an error, the report has the steps that were complete.
func Transfer(ctx context.Context, o TransferOptions) (TransferReport, error) {
	var r TransferReport
	o.Size = cmp.Or(o.Size, len(typicalJob))
	if err := bounds.Of("compare").Int("Nodes", o.Nodes, 1, 7).Int("Jobs", o.Jobs, 1, 100_000_000).
		Int("Size", o.Size, load.SizeMin, load.SizeMax).Err(); err != nil {
		return r, err
	}
	if !slices.Contains(policies, o.Policy) {
		return r, fmt.Errorf("compare: Policy is %q, it must be one of %s", o.Policy, strings.Join(policies, ", "))
	}
	o.Jobs = (o.Jobs + transferDepth - 1) / transferDepth * transferDepth
	r.Jobs = o.Jobs
	dir, err := os.MkdirTemp(o.Dir, "transfer-")
	if err != nil {
		return r, fmt.Errorf("compare: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	file := filepath.Join(dir, "jobs.jsonl")
	if r.Add, r.Export, err = o.fillAndExport(ctx, file); err != nil {
		return r, err
	}
	r.Import, err = o.importAndCount(ctx, file)
	return r, err
}

func (o TransferOptions) fillAndExport(ctx context.Context, file string) (add, export time.Duration, err error) {
	b, err := o.start(ctx)
	if err != nil {
		return 0, 0, err
	}
	defer b.end()
	fill := load.Options{Addrs: b.addrs[:1], Queue: queue, Producers: 1, Depth: transferDepth, Jobs: o.Jobs, Body: jsonBody(o.Size)}
	added, err := load.Run(ctx, fill, "produce")
	if err != nil {
		return 0, 0, err
	}
	export, err = o.timeCommand(ctx, "export", file, "--from", b.addrs[0])
	return added.Took, export, err
}

func (o TransferOptions) importAndCount(ctx context.Context, file string) (time.Duration, error) {
	b, err := o.start(ctx)
	if err != nil {
		return 0, err
	}
	defer b.end()
	took, err := o.timeCommand(ctx, "import", file, "--to", b.addrs[0])
	if err != nil {
		return 0, err
	}
	queued, err := process.Ask(ctx, b.addrs[0], "QLEN", queue)
	if err != nil {
		return 0, err
	}
	if queued != strconv.Itoa(o.Jobs) {
		return 0, fmt.Errorf("compare: %s jobs of %d are queued after the import", queued, o.Jobs)
	}
	return took, nil
}

func (o TransferOptions) start(ctx context.Context) (*broker, error) {
	return System{Name: "disqo", kind: kinds["disqo"], path: o.Server}.start(ctx, o.Dir, o.Policy, o.Nodes)
}

// timeCommand runs disqo, and returns the time from its start to its end.
func (o TransferOptions) timeCommand(ctx context.Context, args ...string) (time.Duration, error) {
	started := time.Now()
	out, err := exec.CommandContext(ctx, o.Server, args...).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("compare: disqo %s: %w\n%s", args[0], err, out)
	}
	return time.Since(started), nil
}
