package compare

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// EventResult has the results of one event with one size of backlog. Took and Settled count from the start of the event.
type EventResult struct {
	Name          string        `json:"name"`
	Backlog       int           `json:"backlog"`
	Queue         Bystander     `json:"queue_bystander"`
	List          Bystander     `json:"list_bystander"`
	Own           Bystander     `json:"backlog_client,omitzero"` // only if the event removes jobs
	WaitMax       time.Duration `json:"wait_goal_ns"`
	Took          time.Duration `json:"took_ns"`    // until the event was over for clients, and the backlog had the right count
	Settled       time.Duration `json:"settled_ns"` // until the nodes were idle again
	Count         int           `json:"count"`      // of the backlog at the end
	WantedCount   int           `json:"wanted_count"`
	LeaderChanged bool          `json:"leader_changed"`       // although the leader was running
	RateShare     float64       `json:"rate_share,omitempty"` // throughput during an AOF rewrite, divided by that before it
}

func (e EventResult) longestWait() time.Duration { return max(e.Queue.Wait, e.List.Wait) }

// misses describes each goal that was missed.
func (e EventResult) misses() (all []string) {
	if e.longestWait() > e.WaitMax {
		all = append(all, fmt.Sprintf("a bystander waited longer than %s", e.WaitMax))
	}
	if e.Own.Wait > e.WaitMax {
		all = append(all, fmt.Sprintf("a client of the backlog waited longer than %s", e.WaitMax))
	}
	if text := cmp.Or(e.Queue.FirstError, e.List.FirstError, e.Own.FirstError); text != "" {
		all = append(all, fmt.Sprintf("a bystander got the error %q", text))
	}
	if e.Count != e.WantedCount {
		all = append(all, fmt.Sprintf("%d jobs are left instead of %d", e.Count, e.WantedCount))
	}
	if e.LeaderChanged {
		all = append(all, "the leader changed")
	}
	if e.RateShare > 0 && e.RateShare < rewriteShareMin {
		all = append(all, fmt.Sprintf("clients kept less than %.0f%% of their rate", 100*rewriteShareMin))
	}
	return all
}

// EventReport is the result of Events.
type EventReport []EventResult

func (r EventReport) String() string {
	if len(r) == 0 {
		return ""
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%9s %14s %13s %12s %7s %8s %11s  %s\n", "backlog", "queue wait, s", "list wait, s", "own wait, s", "errors", "took, s", "settled, s", "event")
	for _, e := range r {
		own := "-"
		if e.Own.Rounds > 0 {
			own = fmt.Sprintf("%.2f", e.Own.Wait.Seconds())
		}
		fmt.Fprintf(&text, "%9d %14.2f %13.2f %12s %7d %8.2f %11.2f  %s", e.Backlog, e.Queue.Wait.Seconds(), e.List.Wait.Seconds(),
			own, e.Queue.Errors+e.List.Errors+e.Own.Errors, e.Took.Seconds(), e.Settled.Seconds(), e.Name)
		if e.RateShare > 0 {
			fmt.Fprintf(&text, " (clients keep %.0f%% of their rate)", 100*e.RateShare)
		}
		text.WriteString("\n")
	}
	return text.String()
}

// Err names the goals that were missed, or returns nil.
func (r EventReport) Err() error {
	var text strings.Builder
	for _, e := range r {
		if misses := e.misses(); len(misses) > 0 {
			fmt.Fprintf(&text, "\n  %s, %d jobs: %s", e.Name, e.Backlog, strings.Join(misses, "; "))
		}
	}
	if text.Len() == 0 {
		return nil
	}
	return fmt.Errorf("these events miss their goals:%s", &text)
}
