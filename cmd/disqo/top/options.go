package top

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/term"

	"github.com/disqo/disqo/cmd/disqo/client"
)

// options are the settings from the command line and the environment.
type options struct {
	client.Options
	interval time.Duration // between samples, 100 ms to an hour
	once     bool          // print the display once as plain text
	rows     int           // most queues to show; 0 for as many as fit
	nodeOnly bool          // show the queues of one node, not those of its cluster
	color    bool
}

const (
	intervalMin = 100 * time.Millisecond // a shorter interval would load a busy broker
	intervalMax = time.Hour
)

// Flags returns the options of the command. The help text and the completion scripts list them.
func Flags() *flag.FlagSet { return flags(new(options)) }

func flags(o *options) *flag.FlagSet {
	f := flag.NewFlagSet("disqo top", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	o.Flags(f)
	f.DurationVar(&o.interval, "interval", time.Second, "`time` between updates, from 100ms to 1h (default 1s)")
	f.BoolVar(&o.once, "once", false, "measure for one interval, print the result as plain text, and exit")
	f.IntVar(&o.rows, "n", 0, "`number` of queues to show (default 0: as many as fit)")
	f.BoolVar(&o.nodeOnly, "node", false, "show the jobs and queues of this node only, not those of the cluster")
	return f
}

// parse reads the command line. The address can stand before or after options.
func parse(args []string) (*options, error) {
	o := new(options)
	f := flags(o)
	addrs, err := client.Parse(f, args)
	if err != nil {
		return nil, err
	}
	o.color = os.Getenv("NO_COLOR") == ""
	switch {
	case len(addrs) > 1:
		return nil, errors.New("one broker at a time: give one address or URL")
	case len(addrs) == 1:
		_ = o.SetAddr(addrs[0]) // Complete checks it
	}
	if o.interval < intervalMin || o.interval > intervalMax {
		return nil, fmt.Errorf("--interval must be %s to %s", intervalMin, intervalMax)
	}
	if o.rows < 0 {
		return nil, errors.New("-n must be 0 or more")
	}
	return o, o.Complete()
}

// Run runs the command with the arguments after its name. It returns an exit code.
func Run(args []string, stdin *os.File, stdout, stderr io.Writer) int {
	o, err := parse(args)
	if errors.Is(err, flag.ErrHelp) {
		usage(stdout)
		return 0
	}
	if err == nil && o.once {
		err = once(context.Background(), o, stdout)
	} else if err == nil {
		err = watch(context.Background(), o, stdin, stdout)
	}
	if err != nil {
		fmt.Fprintf(stderr, "disqo top: %s\n", printable(err.Error()))
		return 1
	}
	return 0
}

func usage(w io.Writer) {
	fmt.Fprintf(w, "Usage: disqo top [host:port | URL] [options]\n\nShows the nodes and queues of a cluster, live. The default address is %s.\n\n", client.DefaultAddr)
	client.Describe(w, Flags())
}

// plainWidth is the width of the output in characters if it goes to a file or a pipe. It leaves 62 for the name of a queue.
var plainWidth = 62 + widthOf(scriptColumns)

// once prints the display once. It takes two samples, because rates are computed from two.
func once(ctx context.Context, o *options, stdout io.Writer) error {
	b := broker{options: o}
	defer b.drop()
	p := display{options: o, by: byLength, forScript: true}
	for range 2 {
		if p.now != nil {
			pause(ctx, o.interval)
		}
		s, err := b.sample(ctx)
		if err != nil {
			return err
		}
		p.setSample(s)
	}
	width := plainWidth
	if f, ok := stdout.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		width, _ = size(f)
		p.by = byFailing
		p.forScript = false
	}
	for _, l := range p.lines(width, 0) {
		if _, err := fmt.Fprintln(stdout, l.render(width, false)); err != nil {
			return err
		}
	}
	return nil
}
