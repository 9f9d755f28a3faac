package client

import (
	"fmt"
	"log/slog"
	"strings"
)

// Names go into attributes, never into a message. The handlers of slog escape them there.

// listedMax is how many tasks or jobs one line names.
const listedMax = 10

// logFor returns the logger for lines about a job.
func (r *run) logFor(j *Job) *slog.Logger {
	log := r.w.log().With("id", j.ID, "queue", j.Queue)
	if task := j.loggedTask(); task != "" {
		return log.With("task", task)
	}
	return log
}

func shortList(items []string) string {
	if len(items) <= listedMax {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:listedMax], ", "), len(items)-listedMax)
}
