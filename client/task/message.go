package task

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
)

// Message is a task as it travels in the body of a job.
type Message struct {
	Task    string            `json:"task"`
	Args    json.RawMessage   `json:"args"`              // an object
	Headers map[string]string `json:"headers,omitempty"` // never nil in middleware
}

// Middleware surrounds the enqueuing or the running of a task. It may change the message before it calls next.
type Middleware func(ctx context.Context, m *Message, next func(context.Context) error) error

// through calls last inside all middleware. The first one is the outermost.
func through(ctx context.Context, middleware []Middleware, m *Message, last func(context.Context) error) error {
	if len(middleware) == 0 {
		return last(ctx)
	}
	if m.Headers == nil {
		m.Headers = map[string]string{}
	}
	return middleware[0](ctx, m, func(ctx context.Context) error { return through(ctx, middleware[1:], m, last) })
}

// encoding is that of json.Marshal, but leaves <, > and & as they are, so that people can read and match them.
var encoding = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsontext.EscapeForHTML(false))

func encode(value any) ([]byte, error) { return jsonv2.Marshal(value, encoding) }

func newMessage(name string, args any) (*Message, error) {
	encoded, err := encode(args)
	if err != nil {
		return nil, fmt.Errorf("disqo: cannot encode the arguments of task %q: %w", name, err)
	}
	if encoded[0] != '{' && string(encoded) != "null" {
		return nil, fmt.Errorf("disqo: the arguments of task %q must be a struct or a map, not %T", name, args)
	}
	return &Message{Task: name, Args: encoded}, nil
}

// byteOrderMark begins files that some editors have saved.
var byteOrderMark = []byte("\xef\xbb\xbf")

// parseMessage reads the body of a job. The counts are nil unless it is the final task of a batch.
func parseMessage(body []byte) (*Message, *Counts, error) {
	var fields struct {
		Task    string
		Args    json.RawMessage
		Headers map[string]any
		Batch   *Counts
	}
	if err := json.Unmarshal(bytes.TrimPrefix(body, byteOrderMark), &fields); err != nil {
		return nil, nil, err
	}
	if fields.Task == "" {
		return nil, nil, errors.New(`it has no field "task"`)
	}
	m := &Message{Task: fields.Task, Args: fields.Args}
	if len(m.Args) == 0 || string(m.Args) == "null" {
		m.Args = json.RawMessage("{}")
	}
	if len(fields.Headers) > 0 {
		m.Headers = make(map[string]string, len(fields.Headers))
	}
	for name, value := range fields.Headers {
		if text, ok := value.(string); ok {
			m.Headers[name] = text
		}
	}
	return m, fields.Batch, nil
}
