package task

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

const (
	partMax   = 500  // tasks
	failedMax = 1000 // IDs of dead tasks that a batch keeps
)

// batchState is the arguments of a batch's job. Other languages read and write it too, and so does version 0.6, which drops the optional fields.
type batchState struct {
	Counts
	Changed int64    `json:"changed"`          // in seconds since 1970
	Then    *part    `json:"then"`             // nil in the batch of a step
	Parts   []part   `json:"parts"`            // not yet added
	Waiting []string `json:"waiting"`          // IDs that are not yet counted
	Failed  []string `json:"failed,omitempty"` // IDs of the first dead tasks
	Error   string   `json:"error,omitempty"`  // a refusal that the next delivery must report
	CleanUp bool     `json:"clean_up,omitempty"`
}

// part has consecutive tasks with the same queue and options.
type part struct {
	Queue   string     `json:"queue"`
	Options jobOptions `json:"options"`
	First   int        `json:"first"` // the number of its first task in the batch
	Bodies  []string   `json:"bodies"`
}

// slice returns the tasks from one index up to another.
func (p part) slice(from, to int) part {
	p.First += from
	p.Bodies = p.Bodies[from:to]
	return p
}

func (s *batchState) appendPart(p part) {
	if n := len(s.Parts); n > 0 {
		last := &s.Parts[n-1]
		if last.Queue == p.Queue && len(last.Bodies) < partMax && reflect.DeepEqual(last.Options, p.Options) {
			last.Bodies = append(last.Bodies, p.Bodies...)
			return
		}
	}
	s.Parts = append(s.Parts, p)
}

// parse refuses a state in which tasks are missing, because its counts would be wrong.
func (s *batchState) parse(args json.RawMessage) error {
	if err := json.Unmarshal(args, s); err != nil {
		return err
	}
	if tasks := s.Done + s.Dead + s.Unknown + s.remaining(); tasks != s.Total {
		return fmt.Errorf("it has %d tasks, but a total of %d", tasks, s.Total)
	}
	isOfStep := s.Then == nil && s.Total > 0
	hasFinal := s.Then != nil && len(s.Then.Bodies) == 1 && strings.HasSuffix(s.Then.Bodies[0], "}")
	if !isOfStep && !hasFinal {
		return errors.New("it has no final task")
	}
	return nil
}

// remaining returns how many tasks are not yet counted.
func (s *batchState) remaining() int {
	tasks := len(s.Waiting)
	for _, p := range s.Parts {
		tasks += len(p.Bodies)
	}
	return tasks
}

func (s *batchState) body() ([]byte, error) {
	m, err := newMessage(batchTask, s)
	if err != nil {
		return nil, err
	}
	return encode(m)
}

// finalBody returns the body of the final task, with the fields batch and failed at its end.
func (s *batchState) finalBody() ([]byte, error) {
	more, err := encode(struct {
		Batch  Counts   `json:"batch"`
		Failed []string `json:"failed,omitempty"`
	}{s.Counts, s.Failed})
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, "%s,%s", strings.TrimSuffix(s.Then.Bodies[0], "}"), more[1:]), nil
}
