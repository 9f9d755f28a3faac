package files

import (
	"github.com/disqo/disqo/server/dump"
)

// Within one IMPORT, the broker keeps jobs from overtaking a refused one. This file does so for the later batches.

// noteRefusals is called with the reply to the batch that is under way.
func (s *sender) noteRefusals() {
	if s.sent.kind != dump.Job {
		return
	}
	lines := s.sent.lines
	refusals := s.result.Refusals
	for i, r := range s.sent.records {
		if s.result.Outcomes[i] == dump.Refused {
			s.refused[r.queue] = true
			if sequence, ok := s.sequenceOf(lines[:r.size]); ok && s.gaps[sequence] == "" {
				s.gaps[sequence] = (refusals[0] + dump.HeldBack).Error()
			}
			refusals = refusals[1:]
		}
		lines = lines[r.size:]
	}
}

// holdBackFollowers leaves behind the jobs of a new batch that follow a refused one.
func (s *sender) holdBackFollowers() {
	if s.sent.kind != dump.Job || len(s.gaps) == 0 {
		return
	}
	reasons := make([]string, len(s.sent.records))
	lines := s.sent.lines
	for i, r := range s.sent.records {
		if s.refused[r.queue] {
			if sequence, ok := s.sequenceOf(lines[:r.size]); ok {
				reasons[i] = s.gaps[sequence]
			}
		}
		lines = lines[r.size:]
	}
	s.counted += s.sent.remove(func(i int, queue string) bool {
		if reasons[i] != "" {
			s.report.Fail(nouns[dump.Job], reasons[i], example(queue), 1)
		}
		return reasons[i] != ""
	})
}

// holdBackWaiting leaves behind the batches of tasks if some of those may be missing.
func (s *sender) holdBackWaiting() {
	if !s.sent.waits || len(s.refused)+len(s.stuck) == 0 {
		return
	}
	s.counted += s.sent.remove(func(_ int, queue string) bool {
		s.refused[queue] = true
		s.report.Fail(nouns[dump.Job], "a batch waits for the jobs that were left behind; repeat the import, or omit their queues with --pattern", example(queue), 1)
		return true
	})
}

// sequenceOf returns the sequence of a job, if it has one. It may ask the broker, so no batch may be waiting for its reply.
func (s *sender) sequenceOf(line []byte) (_ dump.Sequence, ok bool) {
	var r dump.Record
	if r.Parse(line) != nil {
		return dump.Sequence{}, false
	}
	return r.Sequence(func(queue []byte) bool {
		if _, known := s.ordered[string(queue)]; !known {
			s.ordered[string(queue)] = s.writer.MayBeOrdered(string(queue))
		}
		return s.ordered[string(queue)]
	})
}
