package importer

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/cmd/disqo/importer/beanstalkd"
	"github.com/disqo/disqo/cmd/disqo/importer/files"
	"github.com/disqo/disqo/cmd/disqo/importer/redis"
)

const (
	importUsage = `Usage: disqo import [options] file|folder ...
       disqo import [options] beanstalk://host[:port]
       disqo import [options] redis[s]://[user:password@]host[:port][/database]

Imports a backup, or the queues of a running Redis or beanstalkd, into a running
broker. After an interruption, run the same command again.

A backup is a file of disqo export (- is standard input), or the folders that
BACKUP wrote; name those of all nodes in one command. Everything is checked before
the first job is imported. Jobs keep their IDs, options and order. Jobs and
settings that the cluster already has are skipped. Other clients can keep working.
A file may be compressed with gzip.

For Redis and beanstalkd, stop producers and workers first. valkey[s]:// is the
same as redis[s]://.

From Redis, it copies lists and sorted sets with their order, database and expiry
time, and reports the keys that it skips. It changes neither Redis nor keys that
the broker already has. Start workers only afterwards, because a key that they
empty would be copied again. Use rediss:// for TLS, and REDISCLI_AUTH for the
password. The list <key>.disqo-import marks a key that is not complete yet.

From beanstalkd, it moves the jobs: each is deleted there once the broker has it.
Jobs keep their tube, priority, TTR, order and remaining delay, and never expire.
Buried jobs stay buried. All get new numbers and counters. A paused tube stays
paused until you resume it.

`
	importCodes = `
Exit codes: 0 done
            1 nothing was moved: wrong usage, no source, a damaged file, or no broker
            2 jobs or keys are left: run the same command again
`
)

// sourceKind is a kind of source, as messages name it.
type sourceKind string

const (
	fromFiles      sourceKind = "backups"
	fromRedis      sourceKind = "Redis"
	fromBeanstalkd sourceKind = "beanstalkd"
)

var schemes = map[string]sourceKind{
	"redis": fromRedis, "rediss": fromRedis, "valkey": fromRedis, "valkeys": fromRedis, "beanstalk": fromBeanstalkd,
}

// importOptions are the options and arguments of import.
type importOptions struct {
	client.Options
	kind          sourceKind
	from          *url.URL // nil for files
	files         files.Options
	redis         redis.Options
	patterns      []string
	dryRun, force bool
}

// runner is the import from one source. began reports whether it may have changed anything.
type runner interface {
	Run(ctx context.Context) (began bool, err error)
}

// runner also returns a sentence about the source, for an import that stops halfway.
func (o *importOptions) runner(stdout, stderr io.Writer) (_ runner, left string) {
	switch o.kind {
	case fromRedis:
		return &redis.Copier{From: o.redis, To: o.Options, DryRun: o.dryRun, Force: o.force, Stdout: stdout, Stderr: stderr},
			"Redis is unchanged."
	case fromBeanstalkd:
		return &beanstalkd.Mover{From: o.from, To: o.Options, DryRun: o.dryRun, Stdout: stdout, Stderr: stderr},
			"The other jobs are still in the source."
	default:
		return &files.Restorer{From: o.files, To: o.Options, DryRun: o.dryRun, Force: o.force, Stdin: os.Stdin, Stdout: stdout, Stderr: stderr},
			"Jobs that the cluster has are not imported twice."
	}
}

// Import is the command import. It returns an exit code.
func Import(args []string, stdout, stderr io.Writer) int {
	o, err := parseImport(args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprint(stdout, importUsage)
		client.Describe(stdout, Flags())
		fmt.Fprint(stdout, importCodes)
		return importDone
	}
	if err != nil {
		fmt.Fprintf(stderr, "disqo: import: %v; see disqo import --help\n", err)
		return importFailed
	}
	ctx, stop := client.UntilSignal()
	defer stop()
	source, left := o.runner(stdout, stderr)
	switch began, err := source.Run(ctx); {
	case err == nil:
		return importDone
	case began:
		fmt.Fprintf(stderr, "disqo: import stopped: %v\n%s To go on, run the same command again.\n", err, left)
		return importStopped
	default:
		fmt.Fprintf(stderr, "disqo: import: nothing was moved: %v\n", err)
		return importFailed
	}
}

// Flags returns the options of import, for help and shell completion.
func Flags() *flag.FlagSet { return importFlags(new(importOptions)) }

func importFlags(o *importOptions) *flag.FlagSet {
	f := brokerFlags("import", &o.Options)
	f.BoolVar(&o.dryRun, "dry-run", false, "count the jobs at the source, but import nothing")
	f.BoolVar(&o.force, "force", false, "import a backup without a majority of the nodes, or copy from a Redis replica that has lost its master")
	f.Func("pattern", "import only the queues or keys that match this `glob`; repeatable for a backup", func(glob string) error {
		o.patterns = append(o.patterns, glob)
		return nil
	})
	o.files.Flags(f)
	o.redis.Flags(f)
	return f
}

var errNoSource = errors.New("the source must be beanstalk://host[:port] or redis[s]://host[:port], with any password percent-encoded, " +
	"or a backup (for files of Disque, use disqo import-disque)")

func parseImport(args []string) (*importOptions, error) {
	o := new(importOptions)
	f := importFlags(o)
	words, err := client.Parse(f, args)
	switch {
	case err != nil:
	case len(words) > 0 && !slices.ContainsFunc(words, isURL):
		err = o.setFiles(words)
	case len(words) == 1:
		err = o.setURL(words[0])
	default:
		err = errors.New("name one source, such as jobs.jsonl, redis://127.0.0.1:6379 or beanstalk://127.0.0.1:11300")
	}
	f.Visit(func(given *flag.Flag) { err = cmp.Or(err, o.kind.checkFlag(given.Name)) })
	return o, cmp.Or(err, o.Complete())
}

func isURL(word string) bool { return strings.Contains(word, "://") }

func (o *importOptions) setFiles(paths []string) error {
	o.kind = fromFiles
	o.files.Paths = paths
	o.files.Select.Patterns = o.patterns
	for _, path := range paths {
		switch _, err := os.Stat(path); {
		case path == "-" || !errors.Is(err, fs.ErrNotExist):
		case strings.Contains(path, "@"): // a mistyped URL, which may have a password
			return fmt.Errorf("no such file or directory; %w", errNoSource)
		default:
			return fmt.Errorf("%s: no such file or directory; %w", path, errNoSource)
		}
	}
	return o.files.Select.Check()
}

func (o *importOptions) setURL(word string) (err error) {
	if o.from, err = url.Parse(word); err != nil || o.from.Hostname() == "" {
		return errNoSource
	}
	switch o.kind = schemes[o.from.Scheme]; o.kind {
	case fromRedis:
		o.redis.SetPatterns(o.patterns)
		return o.redis.Complete(o.from)
	case fromBeanstalkd:
		return nil
	default:
		return errNoSource
	}
}

// checkFlag returns an error if an option has no meaning for this kind of source.
func (k sourceKind) checkFlag(name string) error {
	if k == fromBeanstalkd && slices.Contains([]string{"pattern", "force"}, name) {
		return fmt.Errorf("--%s is only for %s and %s", name, fromRedis, fromFiles)
	}
	for owner, declare := range map[sourceKind]func(*flag.FlagSet){fromFiles: new(files.Options).Flags, fromRedis: new(redis.Options).Flags} {
		var own flag.FlagSet
		declare(&own)
		if k != owner && own.Lookup(name) != nil {
			return fmt.Errorf("--%s is only for %s", name, owner)
		}
	}
	return nil
}
