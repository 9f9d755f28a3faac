package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"golang.org/x/text/encoding"
)

// mqRequest is a command in JSON.
type mqRequest struct {
	Cmd, Queue, Key string
	Value           json.RawMessage
}

// isCommand reports whether the body of a request is a JSON object, and no form.
func isCommand(raw []byte) bool {
	text, err := decodeText(raw, encoding.Nop)
	return err == nil && bytes.HasPrefix(bytes.TrimSpace(text), []byte("{"))
}

// parseCommand reads a command in JSON. It can be the whole body, or the parameter body or msg of a form.
func parseCommand(r *http.Request, raw []byte) (in mqRequest, err error) {
	const usage = `a command is like {"cmd":"add","queue":"q","value":"v"}, by itself or as the parameter body of a form`
	contentType := r.Header.Get("Content-Type")
	if !isCommand(raw) {
		contentType = ""
		var f form
		if f, err = parseForm(r, raw, "body", "msg"); err == nil {
			raw, err = f.get("body", "msg")
		}
	}
	if err == nil {
		raw, err = decodeJSON(raw, contentType)
	}
	if err == nil {
		err = syntaxError(raw, json.Unmarshal(raw, &in))
	}
	if err == nil && in.Queue == "" {
		err = errors.New("there is no queue")
	}
	if err != nil {
		return in, badRequest("%s: %s", usage, asProblem(err).Text)
	}
	return in, nil
}

// mqCommand handles POST /queue.
func (g gateway) mqCommand(w http.ResponseWriter, r *http.Request) {
	raw, err := readBody(w, r, formBytes(g.broker.MaxJob()))
	if err != nil {
		mqWriteError(w, err)
		return
	}
	g.mqExecute(w, r, raw, errEmptyQueue)
}

// mqRoot handles POST /. In RestMQ, this takes a form with queue and value, and answers with the key as text. Commands
// in JSON work too. If there is no element, they get the answer of RestMQ, which has status 200.
func (g gateway) mqRoot(w http.ResponseWriter, r *http.Request) {
	raw, err := readBody(w, r, formBytes(g.broker.MaxJob()))
	var f form
	if err == nil && !isCommand(raw) {
		f, err = parseForm(r, raw, append(addParameters, "body")...)
	}
	if err == nil && f["queue"] == nil && f["value"] == nil {
		g.mqExecute(w, r, raw, &problem{http.StatusOK, "EMPTY", "empty queue"})
		return
	}
	var queue []byte
	if err == nil {
		queue, err = f.get("queue")
	}
	if err == nil && len(queue) == 0 {
		err = badRequest("there is no queue")
	}
	var key any
	if err == nil {
		key, err = g.mqPutForm(r, string(queue), f)
	}
	if err != nil {
		mqWriteError(w, err)
		return
	}
	id, _ := key.(string)
	mqWriteText(w, id)
}

// mqWriteText answers with a line of text, which ends with CR LF in RestMQ.
func mqWriteText(w http.ResponseWriter, text string) { writeText(w, http.StatusOK, text+"\r") }

// mqExecute executes a command in JSON. empty is the answer if it finds no element.
func (g gateway) mqExecute(w http.ResponseWriter, r *http.Request, raw []byte, empty error) {
	in, err := parseCommand(r, raw)
	if err != nil {
		mqWriteError(w, err)
		return
	}
	switch strings.ToLower(in.Cmd) {
	case "add":
		var text exactText
		switch err := json.Unmarshal(in.Value, &text); {
		case errors.Is(err, errNoUnicode):
			mqWriteError(w, badRequest("the value is no Unicode text; send it to /q/{queue} as a form"))
			return
		case err != nil:
			text = exactText(in.Value) // an object stays as it is
		}
		key, err := g.mqPut(r, in.Queue, []byte(text), nil)
		if err != nil {
			mqWriteError(w, err)
			return
		}
		writeJSON(w, http.StatusOK, map[string]any{"queue": in.Queue, "key": key, "value": in.Value})
	case "get", "take":
		a, e, err := g.mqGet(r, in.Queue, "")
		if errors.Is(err, errEmptyQueue) {
			err = empty
		}
		if err != nil {
			mqWriteError(w, err)
			return
		}
		if strings.EqualFold(in.Cmd, "take") {
			g.mqDeliver(w, r, a, e)
			return
		}
		begun := r.Context().Err() == nil
		a.Done(begun, begun && writeJSON(w, http.StatusOK, e)) // not acknowledged: the client deletes it by its key, or gets it again
	case "del":
		n, err := g.callOne(r, newCommand("ACKJOB", in.Key))
		if err != nil {
			mqWriteError(w, err)
			return
		}
		writeJSON(w, http.StatusOK, map[string]any{"queue": in.Queue, "key": in.Key, "value": n, "deleted": n != int64(0)})
	default:
		mqWriteError(w, badRequest("the commands are add, get, take and del"))
	}
	_, _ = io.Copy(io.Discard, r.Body)
}
