// Package stepstate reads and writes the field "steps" of a task's body, as docs/reference/steps.md describes it. All that it does not
// change keeps its text, because another language or a later version may have written it.
package stepstate

import (
	"fmt"
	"slices"
	"time"
)

const field = "steps"

// State has the entries of a task in the order in which they were made. The zero value is empty. It is not safe for concurrent use.
type State struct {
	entries []member
	index   map[string]int // by name
	size    int            // of the entries' texts
}

// Parse reads the state from the body of a task.
func Parse(body []byte) (*State, error) {
	fields, err := membersOf(body)
	if err != nil {
		return nil, err
	}
	s := &State{}
	text := valueOf(fields, field)
	if text == nil || string(text) == "null" {
		return s, nil
	}
	entries, err := membersOf(text)
	if err != nil {
		return nil, fmt.Errorf("cannot read the field %q: %w", field, err)
	}
	for _, entry := range entries {
		s.put(entry)
	}
	return s, nil
}

// Len returns the number of entries.
func (s *State) Len() int { return len(s.entries) }

// Size returns the length of the state as JSON, in bytes.
func (s *State) Size() int { return len("{}") + s.size + max(0, len(s.entries)-1) }

// Get returns the entry with a name. Its kind is None if there is none.
func (s *State) Get(name string) (Entry, error) {
	i, ok := s.index[name]
	if !ok {
		return Entry{}, nil
	}
	return parseEntry(s.entries[i].value)
}

// Put adds or replaces an entry. The name must be valid UTF-8. Until the next Put, undo takes the change back.
func (s *State) Put(name string, e Entry) (undo func()) {
	i, replaces := s.index[name]
	if replaces {
		old := s.entries[i]
		undo = func() { s.put(old) }
	} else {
		undo = s.dropLast
	}
	s.put(newMember(name, e.encode()))
	return undo
}

func (s *State) put(entry member) {
	s.size += len(entry.text)
	if i, ok := s.index[entry.name]; ok {
		s.size -= len(s.entries[i].text)
		s.entries[i] = entry
		return
	}
	if s.index == nil {
		s.index = map[string]int{}
	}
	s.index[entry.name] = len(s.entries)
	s.entries = append(s.entries, entry)
}

func (s *State) dropLast() {
	last := s.entries[len(s.entries)-1]
	s.entries = s.entries[:len(s.entries)-1]
	s.size -= len(last.text)
	delete(s.index, last.name)
}

// Frame is a body without its state.
type Frame struct{ fields []member }

// FrameOf returns the frame of a body, which must be a JSON object.
func FrameOf(body []byte) (Frame, error) {
	fields, err := membersOf(body)
	return Frame{slices.DeleteFunc(fields, func(m member) bool { return m.name == field })}, err
}

// With returns the body that has the state as its last field.
func (f Frame) With(s *State) []byte {
	return objectOf(append(slices.Clip(f.fields), newMember(field, objectOf(s.entries))))
}

// Waits returns when the last sleep in a body ends, and whether a step waits for a batch. It ignores what it cannot read.
func Waits(body []byte) (sleepEnd time.Time, forBatch bool) {
	s, err := Parse(body)
	if err != nil {
		return sleepEnd, false
	}
	for _, m := range s.entries {
		switch e, _ := parseEntry(m.value); {
		case e.Kind == Sleep && e.Until.After(sleepEnd):
			sleepEnd = e.Until
		case e.Kind == Batch && e.Value == nil:
			forBatch = true
		}
	}
	return sleepEnd, forBatch
}
