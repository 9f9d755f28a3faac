package store

import (
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/settings"
)

// A rate is a virtual schedule, as in the generic cell rate algorithm (ITU-T I.371). Timers and consumers are a little late, so
// a delivery may catch up by a tolerance. The interval is longer by as much, so that no window has too many.

// tolerance returns by how many nanoseconds deliveries may catch up: a hundredth of the window, at most 50 ms.
func (r Rate) tolerance() int64 { return min(int64(r.Seconds)*1e7, 50e6) }

// interval returns the nanoseconds between two deliveries. Two milliseconds of each window are for the clock's resolution.
func (r Rate) interval() int64 {
	window := int64(r.Seconds)*1e9 + r.tolerance() + 2e6
	if planted.Is(planted.FastRate) {
		window /= 2
	}
	return (window + int64(r.Count) - 1) / int64(r.Count)
}

// after returns when the next delivery may begin, if one begins now that was allowed from the time next on.
func (r Rate) after(now, next int64, burst uint32) int64 {
	return max(next, now*1e6-r.tolerance()-r.refillTime(now, burst)) + r.interval()
}

// refillTime returns the nanoseconds in which a quiet queue saves up a burst. They are bounded by now, so they cannot overflow.
func (r Rate) refillTime(now int64, burst uint32) int64 {
	step := r.interval()
	return min(int64(burst), now*1e6/step) * step
}

// rateStart returns when this node may begin to deliver, in nanoseconds. It may not know the last delivery of its
// predecessor, so it waits for one interval, up to longestStart.
func (s *queueTable) rateStart(r *Rules) (at int64) {
	if r.KnownSince > s.view.TookOverAt || s.view.TookOverAt == 0 {
		return 0
	}
	for _, rate := range [...]Rate{r.Rate, r.Groups.Rate} {
		if rate.Count > 0 {
			at = max(at, s.view.TookOverAt*1e6+min(rate.interval()+rate.tolerance(), longestStart))
		}
	}
	return at
}

// longestStart is in nanoseconds. If a rate of one job a day closed its queue for a day, daily restarts would let all jobs expire.
const longestStart = 61e9

func ceilMillis(ns int64) int64 { return (ns + 1e6 - 1) / 1e6 }

// A burst or a slow rate takes longer to recover than a successor waits. So the leader writes its place in the virtual schedule to the
// replicated table, and the next leader or process goes on from there.

// unrecordedUse is by how many nanoseconds the schedule may be ahead of the table. So a busy queue writes one entry a second. A successor
// assumes twice as much, because the last entry may be lost.
const unrecordedUse = 1e9

// takeRateUse returns the entry that must be written after a delivery, or nil.
func (s *queueTable) takeRateUse(now int64, g *limiter) *settings.RateUse {
	r := g.rules
	if r.Rate.Count == 0 {
		return nil
	}
	refill := r.Rate.refillTime(now, r.Burst)
	startSuffices := r.Burst == 0 && r.Rate.interval()+r.Rate.tolerance() <= longestStart
	if startSuffices || g.next <= max(g.recorded, now*1e6-refill)+unrecordedUse {
		return nil
	}
	g.recorded = g.next
	name, next := g.queue.name, max(1, s.toClusterTime(ceilMillis(g.next)))
	at := max(s.toClusterTime(now), s.settings.RateUseOf(name).At+1)
	return &settings.RateUse{Queue: name, At: at, Next: next, Until: min(next+ceilMillis(refill), maxTime-1)}
}

// nextByRate returns from when RATE allows the next delivery, in nanoseconds. For the first one after a takeover, that depends on the
// predecessor.
func (s *queueTable) nextByRate(g *limiter) int64 {
	r, tookOver := g.rules, s.view.TookOverAt
	if r.Rate.Count == 0 || g.resumed == tookOver || s.rateStart(r) == 0 {
		return g.next
	}
	usedUp := tookOver*1e6 + r.Rate.interval() + r.Rate.tolerance()
	unused := tookOver*1e6 - r.Rate.refillTime(tookOver, r.Burst)
	recorded := min(s.fromClusterTime(s.settings.RateUseOf(g.queue.name).Next), ceilMillis(usedUp)) * 1e6
	return max(g.next, min(max(unused, recorded)+2*unrecordedUse, usedUp))
}
