package sim

import (
	"slices"

	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// By default, a job whose TTL ends becomes a dead one, so it must not be lost. With profile disque it is dropped.

// earliestExpiry returns when the first node may take the TTL of a job to be over.
func (s *sim) earliestExpiry(j *job) unit.Millis { return j.expires - second - s.clockSkew() }

// dropsExpired reports whether the end of their TTL deletes jobs.
func (s *sim) dropsExpired() bool { return s.profile.disque }

// mayDieOfExpiry reports whether the TTL of a job may have made it a dead one by a time.
func (s *sim) mayDieOfExpiry(j *job, by unit.Millis) bool {
	return !s.dropsExpired() && by >= s.earliestExpiry(j)
}

// livesUnexpired reports whether a node has a live copy of a job that has not died of expiry.
func (c *clients) livesUnexpired(j *job) (live bool) {
	for _, h := range j.holders {
		if h.p.alive {
			h.p.get(j, func(v *model.Job) { live = live || v.State != model.Acked && !diedOfExpiry(v) })
		}
	}
	return live
}

func diedOfExpiry(v *model.Job) bool { return v.State == model.Dead && v.Attributes.Expired }

// ackSpent acknowledges the at-most-once jobs that were dead, and whose delivery a crash or a lost reply has used up. Others of that
// kind end with their TTL, but these have the rest of their seven days.
func (s *sim) ackSpent() {
	for _, p := range s.procs {
		if !p.accepts() {
			continue
		}
		var spent []*delivery
		p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool {
			j := s.clients.byID[v.ID]
			if j != nil && j.atMostOnce && v.State == model.Active && v.Expires > p.clock()+drainTime && s.mayBeSpent(j) {
				spent = append(spent, &delivery{job: j, id: v.ID})
			}
			return true
		})
		for _, d := range spent {
			s.clients.command(p, wire.OpAck, d)
		}
	}
}

func (s *sim) mayBeSpent(j *job) bool {
	return len(j.deliveries) > 0 || s.faultAtHolder(j, anyFault|restarting, j.added) != ""
}

// probeTTL is the longest TTL of the jobs that the probes leave behind.
const probeTTL = 120 * second

// purgeExpired deletes the dead jobs that the probes have left to expire.
func (s *sim) purgeExpired() {
	if s.dropsExpired() {
		return
	}
	s.advance(s.now + probeTTL + s.clockSkew())
	var purges []string
	for _, p := range s.procs {
		p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool {
			if diedOfExpiry(v) && s.clients.byID[v.ID] == nil {
				purges = append(purges, "QPURGE "+v.Queue+" STATE dead")
			}
			return true
		})
	}
	slices.Sort(purges)
	s.procs[0].askAndWait(slices.Compact(purges)...)
}
