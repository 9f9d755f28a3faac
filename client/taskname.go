package client

import (
	"encoding/json"

	"github.com/disqo/disqo/client/internal/taskname"
)

// loggedNameMax limits a task's name in the log, in bytes. That of an unknown task comes from the body, and can have any size.
const loggedNameMax = 256

type taskName struct {
	text       string
	registered bool
}

// noTask is the task of a plain job.
var noTask taskName

func init() {
	taskname.Set = func(job any, name string, registered bool) {
		if e := job.(*Job).execution; e != nil { // otherwise a test has made the job
			e.task.Store(&taskName{name, registered})
		}
	}
}

// Task returns the name of the job's task in a worker of package task, and "" for a plain job.
func (j *Job) Task() string {
	if j.execution == nil { // a test has made the job
		return ""
	}
	if task := j.execution.task.Load(); task != nil {
		return task.text
	}
	// The job has not started, so nothing has read its body. Only a rare line in the log asks then.
	var body struct{ Task string }
	_ = json.Unmarshal(j.Body, &body) // any other body has no task
	return body.Task
}

func (j *Job) loggedTask() string { return cutText(j.Task(), loggedNameMax) }
