package main

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/disqo/disqo/server/resp"
)

const (
	// endlessTTL is the TTL of a job that never expires. The leader serves such jobs, like those of lists and tubes.
	endlessTTL uint64 = math.MaxUint32
	// longestDelay also keeps a buried job from running between ADDJOB and BURY, even if only the next run sends the BURY.
	longestDelay = endlessTTL - 1
)

// ask sends one command and returns its reply.
func (b *broker) ask(words ...string) (any, error) {
	b.out = resp.AppendCommand(b.out[:0], words...)
	if err := b.send(); err != nil {
		return nil, err
	}
	v, err := b.conn.Reply()
	if err != nil {
		return nil, b.wrapError(words[0]+" at", err)
	}
	return v, nil
}

// mentions reports whether the reply to a command contains a text. An error counts as no, because the user need not have that right.
func (b *broker) mentions(text string, command ...string) bool {
	v, err := b.ask(command...)
	return err == nil && strings.Contains(fmt.Sprint(v), text)
}

// hasNode reports whether id is a part of the id of a node in the broker's cluster.
func (b *broker) hasNode(id string) bool { return b.mentions(id, "HELLO") }

func (b *broker) warnWithoutAOF(stderr io.Writer) {
	if b.mentions("aof_enabled:0", "INFO", "persistence") {
		fmt.Fprintf(stderr, "disqo: import: warning: %s keeps jobs only in memory; CONFIG SET appendonly yes writes them to disk\n", b.addr)
	}
}

func (b *broker) pause(queue string) error {
	_, err := b.ask("PAUSE", queue, "out", "bcast")
	return err
}

// store adds jobs of one queue. It returns those that the broker has confirmed, also together with an error.
func (b *broker) store(jobs []sourceJob) (stored []sourceJob, refused error) {
	replies, err := b.addAtLeader(jobs)
	if err != nil {
		return nil, err
	}
	for i, j := range jobs {
		id, added := resp.Plain(replies[i]).(string)
		if no, isError := replies[i].(resp.ErrorReply); isError || !added {
			refused = cmp.Or(refused, fmt.Errorf("%v is refused: %w", j, replyError(no)))
			continue
		}
		if j.state == jobBuried {
			if err := b.bury(id); err != nil {
				return stored, fmt.Errorf("%v: %w", j, err)
			}
		}
		stored = append(stored, j)
	}
	return stored, refused
}

// addAtLeader returns the reply to an ADDJOB for each job. The leader must hold the jobs in every state, and its clock orders them. So
// they are in a transaction with a list command, which any node forwards there.
func (b *broker) addAtLeader(jobs []sourceJob) ([]any, error) {
	b.out = resp.AppendCommand(b.out[:0], "MULTI")
	b.out = resp.AppendCommand(b.out, "PERSIST", jobs[0].queue)
	for _, j := range jobs {
		delay := min(j.delay, longestDelay)
		if j.state == jobBuried {
			delay = longestDelay
		}
		b.out = resp.AppendCommand(b.out, "ADDJOB", j.queue, j.body, fmt.Sprint(copiesWithin.Milliseconds()), "UNIQUE", j.key,
			"PRIORITY", fmt.Sprint(j.priority), "RETRY", fmt.Sprint(j.retry), "DELAY", fmt.Sprint(delay), "TTL", fmt.Sprint(endlessTTL))
	}
	b.out = resp.AppendCommand(b.out, "EXEC")
	if err := b.send(); err != nil {
		return nil, err
	}
	replies, err := b.conn.Transaction(1 + len(jobs))
	if err != nil {
		return nil, b.wrapError(fmt.Sprintf("adding jobs of %.200q to", jobs[0].queue), err)
	}
	return replies[1:], nil
}

// bury also succeeds if an earlier run has buried the job.
func (b *broker) bury(id string) error {
	if count, err := b.ask("BURY", id, "REASON", "buried before the import"); err != nil || count == int64(1) {
		return err
	}
	outcome, err := b.ask("WAITJOB", id, fmt.Sprint(copiesWithin.Milliseconds()))
	if err == nil && outcome != "dead" {
		return fmt.Errorf("%s has not buried it", b.addr)
	}
	return err
}
