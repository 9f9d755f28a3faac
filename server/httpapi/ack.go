package httpapi

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/store/wire"
)

// jobID is the format of job IDs. The token of a delivery may follow.
var jobID = regexp.MustCompile(`^D-[0-9a-f]{8}-[A-Za-z0-9+/]{24}-[0-9a-f]{4}(:[1-9][0-9]{0,18})?$`)

// errBadID is the error for an invalid job ID. It must be returned before any job of the request is changed.
func errBadID(id string) error {
	return &problem{http.StatusBadRequest, "BADID", fmt.Sprintf("%.100q is no id of a job; nothing was done", id)}
}

// ack handles POST /v1/jobs:ack.
func (g gateway) ack(w http.ResponseWriter, r *http.Request) {
	acks, nacks, err := g.readAcks(w, r)
	var a *Answer
	if err == nil {
		a, err = g.call(r, append(acks, nacks...)...)
	}
	if err != nil {
		writeError(w, err)
		return
	}
	a.Done(true, true)
	writeJSON(w, http.StatusOK, map[string]int64{"acked": sumOf(a.Values[:len(acks)]), "nacked": sumOf(a.Values[len(acks):])})
}

func sumOf(replies []any) (sum int64) {
	for _, v := range replies {
		n, _ := v.(int64)
		sum += n
	}
	return sum
}

// readAcks returns the commands for the body of a request.
func (g gateway) readAcks(w http.ResponseWriter, r *http.Request) (acks, nacks [][][]byte, err error) {
	raw, err := readBody(w, r, requestBytesMax)
	if err != nil {
		return nil, nil, err
	}
	var in struct {
		Ack  []jsontext.Value `json:"ack"`
		Nack []jsontext.Value `json:"nack"`
	}
	if err := g.decodeLeniently(r, raw, &in, ackFields); err != nil {
		return nil, nil, badRequest(`it takes {"ack":[id or {"id":...,"result":...}, ...],"nack":[id or {"id":...,"delay":...,"reason":...}, ...]}: %s`, fieldError(err))
	}
	if acks, err = ackCommands(in.Ack); err != nil {
		return nil, nil, err
	}
	for _, item := range in.Nack {
		var one nackRequest
		if json.Unmarshal(item, &one.ID) != nil {
			if err := g.decodeLeniently(r, item, &one, nackFields); err != nil {
				return nil, nil, badRequest("a nack is an id, or an object with id, delay, free, yield, group, reason, ttl, newBody and newBodyEncoding: %s",
					fieldError(err))
			}
		}
		if !jobID.MatchString(one.ID) {
			return nil, nil, errBadID(one.ID)
		}
		noDelay := one.Delay == nil || *one.Delay <= 0
		if one.restsGroup() && noDelay {
			return nil, nil, badRequest("group lets the group of %s rest for the time of delay: add a delay; nothing was done", one.ID)
		}
		revision, err := one.revision(g.broker.MaxJob())
		if err != nil {
			return nil, nil, err
		}
		nacks = append(nacks, append(one.command(), revision...))
	}
	if n := len(acks) + len(nacks); n == 0 || n > batchJobsMax {
		return nil, nil, badRequest("there is nothing to acknowledge, or there are more than %d nacks and results", batchJobsMax)
	}
	return acks, nacks, nil
}

// The fields that cause no warning. A worker may give a job back as the object that it got from jobs:get.
var (
	ackFields  = []string{"ack", "nack"}
	nackFields = []string{"id", "delay", "free", "yield", "group", "reason", "ttl", "newBody", "newBodyEncoding",
		"queue", "queueKey", "body", "encoding", "nacks", "additionalDeliveries", "token", "tries", "kicks"}
)

// decodeLeniently is json.Unmarshal for an object. It ignores unknown fields, but it logs them.
func (g gateway) decodeLeniently(r *http.Request, raw []byte, into any, known []string) error {
	err := json.Unmarshal(raw, into, knownFields)
	if !errors.Is(err, json.ErrUnknownName) {
		return err
	}
	var fields map[string]jsontext.Value
	if err := cmp.Or(json.Unmarshal(raw, into, requestOptions), json.Unmarshal(raw, &fields, requestOptions)); err != nil {
		return err
	}
	for name := range fields {
		if !slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, name) }) {
			g.hourly(r.Pattern).Warn("a part of a request is ignored; correct the program that sent it", "request", r.Pattern,
				"ignored", fmt.Sprintf("the unknown field %.100s", name), "client", r.RemoteAddr)
		}
	}
	return nil
}

// ackRequest is an element of "ack" in a request.
type ackRequest struct {
	ID       string     `json:"id"`
	Result   *exactText `json:"result"`
	Encoding string     `json:"resultEncoding"`
	Failed   *string    `json:"failed"` // why the job has failed for good
}

// ackCommands returns an ACKJOB for each job with a result or a failure, and one for all others.
func ackCommands(items []jsontext.Value) (commands [][][]byte, err error) {
	plain := newCommand("ACKJOB")
	for _, item := range items {
		var one ackRequest
		if json.Unmarshal(item, &one.ID) != nil {
			if err := json.Unmarshal(item, &one, knownFields); err != nil {
				return nil, badRequest("an ack is an id, or an object with the strings id, result, resultEncoding and failed: %s", fieldError(err))
			}
		}
		if !jobID.MatchString(one.ID) {
			return nil, errBadID(one.ID)
		}
		switch {
		case one.Failed != nil && one.Result != nil:
			return nil, badRequest("%s has both result and failed: leave one out; nothing was done", one.ID)
		case one.Failed != nil:
			commands = append(commands, newCommand("ACKJOB", one.ID, "FAILED", *one.Failed))
			continue
		case one.Result == nil:
			plain = append(plain, []byte(one.ID))
			continue
		}
		result, err := one.result()
		if err != nil {
			return nil, err
		}
		commands = append(commands, append(newCommand("ACKJOB", one.ID, "RESULT"), result))
	}
	if len(plain) > 1 {
		commands = append(commands, plain)
	}
	return commands, nil
}

// result returns the bytes of the result. It checks the limit of ACKJOB, so that no job of
// the request is changed if one result exceeds it.
func (a *ackRequest) result() ([]byte, error) {
	result, err := (&body{string(*a.Result), a.Encoding}).bytes()
	if len(result) > wire.MaxResult {
		return nil, &problem{http.StatusRequestEntityTooLarge, "ERR", fmt.Sprintf("the result of %s exceeds %d bytes; nothing was done", a.ID, wire.MaxResult)}
	}
	return result, err
}

// nackRequest is an element of "nack" in a request.
type nackRequest struct {
	ID     string `json:"id"`
	Delay  *int64 `json:"delay"`
	Free   bool   `json:"free"`
	Yield  bool   `json:"yield"`
	Group  any    `json:"group"` // true lets the group rest; a job that is sent back whole has the key of its group here
	Reason string `json:"reason"`

	TTL      uint32     `json:"ttl"`
	NewBody  *exactText `json:"newBody"` // a job that is sent back whole has "body", which changes nothing
	Encoding string     `json:"newBodyEncoding"`
}

// revision returns the options TTL and BODY. Like ackRequest.result, it checks the limit of the command.
func (f *nackRequest) revision(limit int64) (options [][]byte, err error) {
	if f.TTL > 0 {
		options = newCommand("TTL", fmt.Sprint(f.TTL))
	}
	if f.NewBody == nil {
		return options, nil
	}
	raw, err := (&body{string(*f.NewBody), f.Encoding}).bytes()
	if int64(len(raw)) > limit {
		return nil, &problem{http.StatusRequestEntityTooLarge, "ERR", fmt.Sprintf("the new body of %s exceeds max-job-size %d; nothing was done", f.ID, limit)}
	}
	return append(options, []byte("BODY"), raw), err
}

// restsGroup reports whether the job's whole group shall rest for the time of the delay.
func (f *nackRequest) restsGroup() bool { return f.Group == true }

func (f *nackRequest) command() [][]byte {
	cmd := newCommand("NACK", f.ID)
	if f.Delay != nil {
		cmd = append(cmd, newCommand("DELAY", strconv.FormatInt(*f.Delay, 10))...)
	}
	if f.Free {
		cmd = append(cmd, []byte("FREE"))
	}
	if f.Yield {
		cmd = append(cmd, []byte("YIELD"))
	}
	if f.restsGroup() {
		cmd = append(cmd, []byte("GROUP"))
	}
	if f.Reason != "" {
		cmd = append(cmd, newCommand("REASON", f.Reason)...)
	}
	return cmd
}
