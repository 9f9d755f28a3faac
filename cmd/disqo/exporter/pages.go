package exporter

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/cmd/disqo/importer/report"
	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store/unit"
)

const (
	dialTimeout = 10 * time.Second
	pageTimeout = 30 * time.Second

	pageAttempts = 3 // for a page that lacks a node, or gets TRYAGAIN
	attemptPause = 500 * time.Millisecond

	// The sections of EXPORT.
	sectionJobs  = "JOBS"
	sectionOther = "OTHER"
)

var errNotAPage = errors.New("the reply to EXPORT is not a page of records; is --from the RESP port of a Disqo node?")

// nouns are the names of records in the report.
var nouns = [dump.End]string{
	dump.Job: "job", dump.Settings: "queue setting", dump.Result: "kept result", dump.Key: "unique key", dump.List: "list option",
	dump.Schedule: "schedule", dump.Pause: "pause",
}

// exporter is one run of the command.
type exporter struct {
	*options
	report *report.Report
	conn   *client.Conn

	counts  [dump.End]int64
	records int64
	missing []string // ids of the nodes that have not answered
}

// page is a reply of EXPORT.
type page struct {
	next    string
	records int64
	lines   []byte
	silent  []string
}

// run writes the export, and returns its name.
func (e *exporter) run(ctx context.Context, release string, stdout io.Writer) (name string, err error) {
	if err := e.connect(ctx); err != nil {
		return "", err
	}
	defer e.conn.Close()
	out, err := openOutput(e.path, stdout)
	if err != nil {
		return "", err
	}
	defer out.close()
	down := e.nodesDown(ctx)
	if err := e.write(ctx, release, out); err != nil {
		return "", err
	}
	down = append(down, e.nodesDown(ctx)...)
	slices.Sort(down)
	for _, id := range slices.Compact(down) {
		if !slices.Contains(e.missing, id) {
			e.report.Warn("node %s is down; the export has its jobs from the other nodes", id)
		}
	}
	if err := out.commit(len(e.missing) == 0); err != nil {
		return "", err
	}
	if e.records == 0 && len(e.selector.Words()) > 0 {
		e.report.Warn("nothing matches --pattern and --state")
	}
	e.report.Done(nouns[dump.Job], 0) // jobs come first, even if there are none
	for t, n := range e.counts {
		if n > 0 {
			e.report.Done(nouns[t], n)
		}
	}
	return out.name, e.report.Finish()
}

// connect logs in, and warns if the user may not export everything.
func (e *exporter) connect(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if e.conn, err = client.Dial(ctx, &e.Options); err != nil {
		return e.explain(err)
	}
	e.conn.Limits.Bulk = math.MaxInt32
	replies, err := e.conn.Ask(ctx, []string{"EXPORT", "LIMITS"})
	if err != nil {
		e.conn.Close()
		return e.explain(err)
	}
	limits, _ := replies[0].([]any)
	for _, limit := range limits {
		e.report.Warn("the export is limited by this user's rights: %v", limit)
	}
	return nil
}

// nodesDown returns the nodes that the broker does not wait for. If the question fails, so does the first page.
func (e *exporter) nodesDown(ctx context.Context) (ids []string) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	replies, err := e.conn.Ask(ctx, []string{"EXPORT", "DOWN"})
	if err != nil {
		return nil
	}
	list, _ := replies[0].([]any)
	for _, id := range list {
		ids = append(ids, fmt.Sprint(id))
	}
	return ids
}

// explain adds advice to an error of the broker or the connection.
func (e *exporter) explain(err error) error {
	switch text := err.Error(); {
	case strings.Contains(text, "NOAUTH"):
		return fmt.Errorf("%s: %w (set DISQO_PASSWORD, and --user if needed)", e.Addr, err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%s has closed the connection: %w", e.Addr, err)
	}
	return fmt.Errorf("%s: %w", e.Addr, err)
}

// write writes all lines. Jobs come before results, so a job that finishes meanwhile is not missed.
func (e *exporter) write(ctx context.Context, release string, w io.Writer) error {
	defer context.AfterFunc(ctx, e.conn.Close)()
	header := dump.Record{Type: dump.Header, Format: dump.Format, Version: dump.Version, At: unit.Millis(time.Now().UnixMilli()), Release: release}
	if _, err := w.Write(header.Append(nil)); err != nil {
		return err
	}
	for _, section := range []string{sectionJobs, sectionOther} {
		if err := e.copySection(section, w); err != nil {
			return err
		}
	}
	end := dump.Record{Type: dump.End, Records: e.records, Missing: strings.Join(e.missing, " ")}
	_, err := w.Write(end.Append(nil))
	return err
}

// copySection writes each page while the broker collects the next one.
func (e *exporter) copySection(section string, w io.Writer) error {
	var sorter pageSorter
	written := make(chan error, 1)
	written <- nil
	for cursor, more := "0", true; more; more = cursor != "0" {
		p, err := e.completePage(section, cursor)
		if err == nil {
			err = e.count(section, p)
		}
		if err := errors.Join(<-written, err); err != nil {
			return err
		}
		go func() {
			_, err := w.Write(sorter.sort(p.lines))
			written <- err
		}()
		e.report.Progress(e.records, 0, "records exported")
		cursor = p.next
	}
	return <-written
}

// completePage returns a page to which all nodes have contributed. With --force it notes those that do not.
func (e *exporter) completePage(section, cursor string) (*page, error) {
	for attempt := 1; ; attempt++ {
		p, err := e.ask(section, cursor)
		if err != nil && strings.HasPrefix(err.Error(), "TRYAGAIN") && attempt < pageAttempts {
			time.Sleep(attemptPause)
			continue
		}
		if err != nil {
			return nil, e.explain(err)
		}
		silent := slices.DeleteFunc(p.silent, func(id string) bool { return slices.Contains(e.missing, id) })
		switch {
		case len(silent) > 0 && attempt < pageAttempts:
			time.Sleep(attemptPause)
		case len(silent) > 0 && !e.force:
			return nil, fmt.Errorf("jobs may be missing: no answer from node %s, which is down or unreachable.\n"+
				"If %s has not joined its cluster or was removed from it, export through another node. If it is the only node, remove its directive join.\n"+
				"If an address is named, check join, cluster-name and cluster-secret on the nodes that try to join it.\n"+
				"Otherwise start the missing node, or remove it with CLUSTER FORGET. --force saves what the other nodes have",
				strings.Join(silent, " and "), e.Addr)
		default:
			e.missing = append(e.missing, silent...)
			return p, nil
		}
	}
}

func (e *exporter) ask(section, cursor string) (*page, error) {
	command := resp.AppendCommand(nil, append([]string{"EXPORT", section, cursor}, e.selector.Words()...)...)
	if err := e.conn.Send(command, time.Now().Add(pageTimeout)); err != nil {
		return nil, err
	}
	reply, err := e.conn.Value()
	if refused, is := reply.(resp.ErrorReply); is {
		err = refused
	}
	if err != nil {
		return nil, err
	}
	fields, _ := reply.([]any)
	if len(fields) < 3 {
		return nil, errNotAPage
	}
	p := new(page)
	p.next, _ = resp.Plain(fields[0]).(string)
	p.records, _ = fields[1].(int64)
	p.lines, _ = fields[2].([]byte)
	if p.next == "" || p.records != int64(bytes.Count(p.lines, []byte("\n"))) {
		return nil, errNotAPage
	}
	if len(fields) > 3 {
		p.silent = strings.Fields(strings.TrimPrefix(fmt.Sprintf("%s", fields[3]), "incomplete: no answer from "))
	}
	return p, nil
}

// count adds the records of a page to the totals.
func (e *exporter) count(section string, p *page) error {
	e.records += p.records
	if section == sectionJobs {
		e.counts[dump.Job] += p.records
		return nil
	}
	var r dump.Record
	for line := range bytes.Lines(p.lines) {
		if err := r.Parse(line); err != nil {
			return fmt.Errorf("cannot read a record of the broker; use the same release of disqo: %w", err)
		}
		if r.Type == dump.Header || r.Type == dump.End {
			return errNotAPage
		}
		e.counts[r.Type]++
	}
	return nil
}
