package beanstalkd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/disqo/disqo/cmd/disqo/importer/target"
	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/unit"
)

const (
	// endlessTTL is the TTL of a job that never expires. The leader serves such jobs, like those of lists and tubes.
	endlessTTL uint64 = math.MaxUint32
	// longestDelay also keeps a buried job from running between ADDJOB and BURY, even if only the next run sends the BURY.
	longestDelay = endlessTTL - 1

	buryReason = "buried before the import"
)

func pause(b *target.Broker, queue string) error {
	_, err := b.Ask("PAUSE", queue, "out", "bcast")
	return err
}

// store adds jobs of one queue. It returns those that the broker has confirmed, also together with an error.
func (m *Mover) store(ctx context.Context, jobs []sourceJob) (stored []sourceJob, refused error) {
	replies, err := m.addAtLeader(ctx, jobs)
	if err != nil {
		return nil, err
	}
	for i, j := range jobs {
		id, added := replies[i].(string)
		if overtakes := added && refused != nil && j.state == jobReady; overtakes && m.writer.Withdraw(id) {
			continue
		}
		if err := m.confirm(ctx, j, replies[i]); err != nil {
			refused = cmp.Or(refused, err)
		} else {
			stored = append(stored, j)
		}
	}
	return stored, refused
}

// confirm brings a job into its final state, given the reply to its ADDJOB.
func (m *Mover) confirm(ctx context.Context, j sourceJob, reply any) (err error) {
	id, added := reply.(string)
	no, _ := reply.(resp.ErrorReply)
	switch {
	case j.state == jobBuried && added:
		err = bury(m.target, id)
	case j.state == jobBuried && strings.Contains(string(no), "ORDERED"):
		err = m.addDead(ctx, j)
	case !added:
		return fmt.Errorf("%v is refused: %w", j, target.ReplyError(no))
	}
	if err != nil {
		return fmt.Errorf("%v: %w", j, err)
	}
	return nil
}

// addAtLeader returns the reply to an ADDJOB for each job. The leader must hold the jobs in every state, and its clock orders them. So
// they are in a transaction with a list command, which any node forwards there.
func (m *Mover) addAtLeader(ctx context.Context, jobs []sourceJob) ([]any, error) {
	out := resp.AppendCommand(nil, "MULTI")
	out = resp.AppendCommand(out, "PERSIST", jobs[0].queue)
	for _, j := range jobs {
		delay := min(j.delay, longestDelay)
		if j.state == jobBuried {
			delay = longestDelay
		}
		out = resp.AppendCommand(out, "ADDJOB", j.queue, j.body, fmt.Sprint(target.CopiesTimeout.Milliseconds()), "UNIQUE", j.key,
			"PRIORITY", fmt.Sprint(j.priority), "RETRY", fmt.Sprint(j.retry), "DELAY", fmt.Sprint(delay), "TTL", fmt.Sprint(endlessTTL))
	}
	out = resp.AppendCommand(out, "EXEC")
	var replies []any
	keep := func(all []any) error {
		replies = all
		return nil
	}
	if err := cmp.Or(m.writer.Write(ctx, out, len(jobs)+3, keep), m.writer.Flush(ctx)); err != nil {
		return nil, err
	}
	if results, _ := replies[len(replies)-1].([]any); len(results) == 1+len(jobs) {
		return results[1:], nil
	}
	err := cmp.Or(target.FirstRefusal(replies), fmt.Errorf("EXEC has not answered with %d results", 1+len(jobs)))
	return nil, m.target.WrapError(fmt.Sprintf("adding jobs of %.200q to", jobs[0].queue), err)
}

// addDead adds a buried job in one step, for an ORDERED queue, which allows no delay. Other queues get ADDJOB and BURY, because
// those apply the queue's defaults.
func (m *Mover) addDead(ctx context.Context, j sourceJob) error {
	line := deadRecord(j, time.Now()).Append(nil)
	for start := time.Now(); time.Since(start) < target.BusyTimeout; {
		var result target.Imported
		if err := cmp.Or(m.writer.WriteRecords(ctx, nil, line, 1, &result), m.writer.Flush(ctx)); err != nil {
			return err
		}
		switch {
		case result.Err != nil:
			return result.Err
		case result.Outcomes[0] == dump.Refused:
			return result.Refusals[0]
		case result.Outcomes[0] != dump.Busy: // added, now or by an earlier run
			return nil
		}
		if err := target.AwaitResend(ctx, time.Since(start)); err != nil {
			return err
		}
	}
	return target.ReplyError("the cluster is not ready for it; check that it has a leader")
}

// deadRecord describes a buried job. Its ID is the same in each run.
func deadRecord(j sourceJob, now time.Time) *dump.Record {
	sum := sha256.Sum256([]byte(j.key))
	random := [2]uint64{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
	return &dump.Record{
		Type: dump.Job, Kind: jobkind.PlainAtLeader, State: dump.Dead, Queue: []byte(j.queue), Body: []byte(j.body),
		ID:     jobid.New(jobid.Hash16([]byte(j.queue)), random, [4]byte(sum[16:]), uint32(endlessTTL), false),
		Unique: []byte(j.key), Priority: uint32(j.priority), Retry: uint32(j.retry), Replicate: 1, DefaultReplicate: true,
		Reason: []byte(buryReason), FailedAt: unit.Millis(now.UnixMilli()), DiedAt: unit.Millis(now.UnixMilli()),
	}
}

// bury also succeeds if an earlier run has buried the job.
func bury(b *target.Broker, id string) error {
	if count, err := b.Ask("BURY", id, "REASON", buryReason); err != nil || count == int64(1) {
		return err
	}
	outcome, err := b.Ask("WAITJOB", id, fmt.Sprint(target.CopiesTimeout.Milliseconds()))
	if err == nil && outcome != "dead" {
		return fmt.Errorf("%s has not buried it", b.Addr)
	}
	return err
}
