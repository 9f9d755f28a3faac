package files

import (
	"context"
	"time"

	"github.com/disqo/disqo/cmd/disqo/importer/archive"
	"github.com/disqo/disqo/cmd/disqo/importer/report"
	"github.com/disqo/disqo/cmd/disqo/importer/target"
	"github.com/disqo/disqo/server/dump"
)

// busyAgainTimeout replaces target.BusyTimeout after that has passed once, because the cause is probably still the same.
const busyAgainTimeout = time.Second

// recordWriter is the part of target.Writer that a sender needs.
type recordWriter interface {
	WriteRecords(ctx context.Context, options []string, lines []byte, n int, result *target.Imported) error
	Send(ctx context.Context) error
	Flush(ctx context.Context) error
	MayBeOrdered(queue string) bool
}

// sender fills one batch while the broker imports the previous one.
//
// Invariant: no record is sent while an earlier batch has a busy record of its queue. So workers get the oldest jobs first.
type sender struct {
	writer  recordWriter
	options []string // of IMPORT
	report  *report.Report

	next, sent  batch
	result      target.Imported // of sent, after a Flush
	busyTimeout time.Duration
	stuck       map[string]bool          // queues that stayed busy; the rest of their records is left behind
	refused     map[string]bool          // queues that have refused a job
	ordered     map[string]bool          // of these, the answers of MayBeOrdered
	gaps        map[dump.Sequence]string // why the rest of a sequence is left behind

	counted, total int64 // records
	began          bool  // the broker may have imported something
}

func newSender(w recordWriter, options []string, out *report.Report, total int64) *sender {
	return &sender{
		writer: w, options: options, report: out, total: total, busyTimeout: target.BusyTimeout,
		stuck: map[string]bool{}, refused: map[string]bool{}, ordered: map[string]bool{}, gaps: map[dump.Sequence]string{},
	}
}

// sendAll imports the records that each yields.
func (s *sender) sendAll(ctx context.Context, each func(yield func(archive.Entry) error) error) error {
	err := each(func(e archive.Entry) (err error) {
		if !s.next.fits(e) {
			err = s.advance(ctx)
		}
		s.next.add(e)
		return err
	})
	for err == nil && len(s.next.records)+len(s.sent.records) > 0 {
		err = s.advance(ctx)
	}
	return err
}

// advance finishes the batch that is under way, and starts the next one.
func (s *sender) advance(ctx context.Context) error {
	if err := s.finish(ctx); err != nil {
		return err
	}
	s.next, s.sent = s.sent, s.next
	s.leaveStuck()
	s.holdBackFollowers()
	s.holdBackWaiting()
	s.postponePauses()
	return s.send(ctx)
}

func (s *sender) send(ctx context.Context) error {
	if len(s.sent.records) == 0 {
		return nil
	}
	if err := s.writer.WriteRecords(ctx, s.options, s.sent.lines, len(s.sent.records), &s.result); err != nil {
		return err
	}
	return s.writer.Send(ctx)
}

// finish empties the batch that is under way. It sends busy records again, until none has been settled for busyTimeout.
func (s *sender) finish(ctx context.Context) error {
	for progress := time.Now(); len(s.sent.records) > 0; {
		settled, err := s.receive(ctx)
		if err != nil || len(s.sent.records) == 0 {
			return err
		}
		if settled > 0 {
			progress = time.Now()
		}
		if time.Since(progress) >= s.busyTimeout {
			s.giveUp()
			return nil
		}
		if err := target.AwaitResend(ctx, time.Since(progress)); err != nil {
			return err
		}
		if err := s.send(ctx); err != nil {
			return err
		}
	}
	return nil
}

// receive waits for the reply to the batch that is under way, and returns how many records it settles.
func (s *sender) receive(ctx context.Context) (settled int64, err error) {
	err = s.writer.Flush(ctx)
	if s.result.Err != nil {
		return 0, s.result.Err
	}
	s.began = true // also if the reply is lost
	if err != nil {
		return 0, err
	}
	if s.result.Silent != "" {
		s.report.Warn("%s. Jobs that such a node holds may be delivered twice", s.result.Silent)
	}
	s.noteRefusals()
	settled = s.sent.settle(s.result, s.report)
	s.counted += settled
	s.report.Progress(s.counted, s.total, "of the records done")
	return settled, nil
}

// giveUp leaves behind the queues that are still busy.
func (s *sender) giveUp() {
	for _, r := range s.sent.records {
		s.stuck[r.queue] = true
	}
	s.leaveStuck()
	s.busyTimeout = busyAgainTimeout
}

func (s *sender) leaveStuck() {
	const reason = "the queue waits for a leader, for a node with memory for a copy, or for a node to confirm an earlier deletion; " +
		"start or upgrade the missing nodes, or CLUSTER FORGET them"
	s.counted += s.sent.remove(func(_ int, queue string) bool {
		if s.stuck[queue] {
			s.report.Fail(nouns[s.sent.kind], reason, example(queue), 1)
		}
		return s.stuck[queue]
	})
}
