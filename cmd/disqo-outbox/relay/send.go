package relay

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/cmd/disqo-outbox/table"
)

const (
	holdTime    = time.Second            // after which a queue that has taken nothing is tried again
	pageTime    = 100 * time.Millisecond // after which the rest of a page waits for the next sweep, so that a long group holds up no other queue
	detourTime  = 500 * time.Millisecond // for the other nodes; the client would keep trying, while all queues wait
	detourPause = 10 * time.Second       // after they have lacked copies too
	errorMax    = 1000                   // bytes
)

// problem is why some rows are not sent.
type problem struct {
	text   string
	failed bool // the broker will never accept them
}

// sending is the progress of one page.
type sending struct {
	*Relay
	waiting  waiting         // of this page alone, because the caller may have passed over later rows of the same lanes
	taking   map[string]bool // queues
	problems map[problem][]table.Row
}

// send adds the jobs of some rows, and deletes those that are confirmed. Each other row has failed or is added to w, or its queue is held
// for the rest of the sweep.
func (r *Relay) send(ctx context.Context, rows []table.Row, w waiting) error {
	s := sending{Relay: r, waiting: waiting{}, taking: map[string]bool{}, problems: map[problem][]table.Row{}}
	var late []table.Row
	began := time.Now()
	for _, round := range splitRounds(rows) {
		round = slices.DeleteFunc(round, func(row table.Row) bool { return r.mustWait(row.Entry, s.waiting, false) })
		if time.Since(began) < pageTime && r.Active() {
			s.sendRound(ctx, round)
		} else {
			late = append(late, round...)
		}
	}
	for _, row := range late {
		r.held[scope{queue: row.Entry.Queue}] = time.Now()
	}
	maps.Copy(w, s.waiting)
	if err := r.deleteConfirmed(ctx); err != nil {
		return err
	}
	for p, rows := range s.problems {
		if err := r.record(ctx, p, rows); err != nil {
			return err
		}
	}
	return nil
}

func (s *sending) sendRound(ctx context.Context, round []table.Row) {
	jobs := make([]client.NewJob, 0, len(round))
	rows := make([]table.Row, 0, len(round))
	for _, row := range round {
		options, err := optionsOf(row, s.KeyTime)
		if err != nil {
			s.note(row, err, true)
			continue
		}
		jobs = append(jobs, client.NewJob{Queue: row.Queue, Body: row.Body, Options: options})
		rows = append(rows, row)
	}
	leased, cancel := context.WithDeadline(ctx, s.lease.end()) // a relay that was frozen must not send old rows
	defer cancel()
	_, errs := s.Broker.AddEach(leased, jobs)
	s.tryOtherNodes(leased, jobs, errs)
	connected := slices.ContainsFunc(errs, isFinal) && s.isConnected(leased)
	for i, row := range rows {
		switch err := errs[i]; {
		case err == nil:
			s.taking[row.Queue] = true
			s.confirmed = append(s.confirmed, table.Row{ID: row.ID, Token: row.Token})
			s.sent.Add(1)
		case isFinal(err) && connected:
			s.note(row, err, true)
		default:
			s.hold(row, err)
		}
	}
}

// tryOtherNodes repeats the jobs that have lacked copies, and clears the errors of those that succeed.
// The relay's node may be cut off from the others.
func (r *Relay) tryOtherNodes(ctx context.Context, jobs []client.NewJob, errs []error) {
	var again []client.NewJob
	var places []int
	for i, job := range jobs {
		if errors.Is(errs[i], client.ErrCopies) && time.Now().After(r.nextDetour) {
			job.Options = append(job.Options, client.Repeat())
			again = append(again, job)
			places = append(places, i)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, detourTime)
	defer cancel()
	_, later := r.Broker.AddEach(ctx, again)
	for k, err := range later {
		if err == nil {
			errs[places[k]] = nil
		} else {
			r.nextDetour = time.Now().Add(detourPause)
		}
	}
}

// isConnected tells the broker's ERR for a row from one for the whole connection.
func (s *sending) isConnected(ctx context.Context) bool {
	_, err := s.Broker.Do(ctx, "PING")
	return err == nil
}

// hold stops sending a row's group or queue for a while. Only its first row gets the error.
func (s *sending) hold(row table.Row, err error) {
	s.waiting.add(row.Entry)
	refused := scope{queue: row.Entry.Queue}
	switch {
	case begins(err, "MAXLEN the group "):
		refused = groupOf(row.Entry)
		s.waiting.addGroup(row.Entry)
		s.keepSearching(row.Entry.Queue)
	case !begins(err, "MAXLEN ") && !begins(err, "PAUSED "):
		s.lease.hinder()
	}
	if s.isHeld(refused) {
		return
	}
	s.held[refused] = time.Now()
	if !s.taking[row.Queue] {
		s.held[refused] = time.Now().Add(holdTime)
		s.note(row, err, false)
	}
}

func (s *sending) note(row table.Row, err error, failed bool) {
	if text := errorText(err); failed || text != row.Error {
		p := problem{text, failed}
		s.problems[p] = append(s.problems[p], row)
	}
}

// errorText returns a line that the database can store.
func errorText(err error) string {
	text := strings.NewReplacer("\x00", "", "\n", "; ").Replace(err.Error())
	return strings.ToValidUTF8(text[:min(len(text), errorMax)], "")
}

// record writes a problem into its rows and into the log.
func (r *Relay) record(ctx context.Context, p problem, rows []table.Row) error {
	if err := r.Table.NoteError(ctx, rows, p.text, p.failed); err != nil {
		return err
	}
	if p.failed {
		r.Log.Error("rows have failed, and stay in the table", "rows", len(rows), "id", rows[0].ID, "queue", rows[0].Queue, "error", p.text)
	} else {
		r.Log.Warn("the rows of a queue wait until the broker takes them", "queue", rows[0].Queue, "group", rows[0].Group, "queues", len(rows), "error", p.text)
	}
	return nil
}

// begins reports whether an error is a reply of the broker with these first words.
func begins(err error, words string) bool {
	reply, ok := errors.AsType[redis.Error](err)
	return ok && strings.HasPrefix(reply.Error(), words)
}

// isFinal reports whether the broker has refused the row itself. A missing right or a disabled command is a matter of the cluster.
func isFinal(err error) bool {
	reply, ok := errors.AsType[redis.Error](err)
	if !ok || errors.Is(err, client.ErrUnanswered) {
		return false
	}
	code, message, _ := strings.Cut(reply.Error(), " ")
	ofTheCluster := slices.ContainsFunc([]string{"unknown command", "max-queues", "max number of clients"}, func(words string) bool {
		return strings.Contains(message, words)
	})
	return code == "WRONGTYPE" || code == "ERR" && !ofTheCluster
}
