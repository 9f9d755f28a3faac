package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/disqo/disqo/server/tests/sim"
)

// simOptions are the options of runSeeds.
type simOptions struct {
	Seed     uint64        // the first seed; 0 for a new one each time
	Seeds    int           // number of seeds; 0 for as many as fit into For
	For      time.Duration // duration, default a minute
	Time     time.Duration // simulated time of load and faults for each seed, default 10 minutes
	Nodes    int           // default 2 to 7 for every second seed, otherwise 5 or 9
	Workers  int           // simulations at the same time, default one per processor
	Record   string        // file to which a line about this run is appended; "" for none
	Progress io.Writer     // gets a line every ten seconds; nil for none
}

// simReport is the result of runSeeds.
type simReport struct {
	Seed     uint64
	Total    *sim.Total
	Recorded float64 // simulated hours in all lines of the record
	Failure  string  // description of the first seed that failed; "" if none did
}

const (
	simProgress = 10 * time.Second
	simExplain  = 2 * time.Minute // the most time for finding the steps that lead to a failure
)

// runSeeds simulates clusters with one seed after another. Package sim describes what it checks. The error says that a seed
// failed or that the record cannot be written.
func runSeeds(ctx context.Context, o simOptions) (r simReport, err error) {
	if o.Seed == 0 {
		o.Seed = uint64(time.Now().UnixMicro())
	}
	if o.For == 0 {
		o.For = time.Minute
	}
	if o.Workers == 0 {
		o.Workers = runtime.GOMAXPROCS(0)
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	if r.Recorded, err = recordedHours(o.Record); err != nil {
		return r, err
	}
	r.Seed = o.Seed
	one := sim.Options{Seed: o.Seed, Time: o.Time, Nodes: o.Nodes}
	bounded := ctx
	if o.Seeds == 0 {
		var cancel context.CancelFunc
		bounded, cancel = context.WithTimeout(ctx, o.For)
		defer cancel()
	}
	printed := time.Duration(0)
	r.Total = sim.Many(bounded, one, o.Seeds, o.Workers, func(t *sim.Total) {
		if t.Took-printed >= simProgress {
			printed = t.Took
			fmt.Fprintf(o.Progress, "%v; with those recorded %.0f cluster-hours\n", t, r.Recorded+t.Simulated.Hours())
		}
	})
	if r.Total.Failed != nil {
		one.Seed = r.Total.Failed.Seed
		fmt.Fprintf(o.Progress, "seed %d fails; looking for the steps that lead to: %v\n", one.Seed, r.Total.Failed.Failure)
		var text strings.Builder
		sim.Explain(&text, one, simExplain)
		r.Failure = text.String()
		err = fmt.Errorf("seed %d: %w", one.Seed, r.Total.Failed.Failure)
	}
	r.Recorded += r.Total.Simulated.Hours()
	return r, errors.Join(err, record(o.Record, &r))
}

// String returns the totals, the table of checks and excuses, and the failure if there is one.
func (r *simReport) String() string {
	return fmt.Sprintf("from seed %d: %v\n%v%s%.1f cluster-hours recorded in all\n", r.Seed, r.Total, r.Total.Checks, r.Failure, r.Recorded)
}

// recordHead is the first line of a record. Each other line describes a run. cluster-hours are simulated hours, and
// rate is simulated seconds per second.
const recordHead = "# date\tcommit\tseeds\tcluster-hours\trate\tfailures\n"

func record(path string, r *simReport) error {
	if path == "" {
		return nil
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	head := ""
	if size, _ := f.Seek(0, io.SeekEnd); size == 0 {
		head = recordHead
	}
	failures := 0
	if r.Total.Failed != nil {
		failures = 1
	}
	_, err = fmt.Fprintf(f, "%s%s\t%s\t%d\t%.1f\t%.0f\t%d\n", head, time.Now().UTC().Format(time.DateOnly), sim.Commit(),
		r.Total.Seeds, r.Total.Simulated.Hours(), r.Total.Rate(), failures)
	return errors.Join(err, f.Close())
}

// recordedHours returns the sum of the cluster-hours in a record.
func recordedHours(path string) (sum float64, err error) {
	if path == "" {
		return 0, nil
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("bench: %w", err)
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for n := 1; lines.Scan(); n++ {
		if strings.HasPrefix(lines.Text(), "#") {
			continue
		}
		var date, commit string
		var seeds int
		var hours float64
		if _, err := fmt.Sscan(lines.Text(), &date, &commit, &seeds, &hours); err != nil {
			return 0, fmt.Errorf("bench: %s:%d is no line of a record: %w", path, n, err)
		}
		sum += hours
	}
	return sum, lines.Err()
}
