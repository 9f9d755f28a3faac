package httpapi

import (
	"encoding/base64"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// body is the body of a job: as text if it is valid UTF-8, and else as base64.
type body struct {
	Text     string `json:"body"`
	Encoding string `json:"encoding"` // text or base64
}

func newBody(b []byte) body {
	if utf8.Valid(b) {
		return body{string(b), "text"}
	}
	return body{base64.StdEncoding.EncodeToString(b), "base64"}
}

func (b *body) bytes() ([]byte, error) {
	switch b.Encoding {
	case "", "text":
		return []byte(b.Text), nil
	case "base64":
		raw, err := base64.StdEncoding.DecodeString(b.Text)
		if err != nil {
			return nil, badRequest("a body or result that is no base64: %v", err)
		}
		return raw, nil
	}
	return nil, badRequest("encoding %q: text and base64 are known", b.Encoding)
}

// requestOptions match the names of fields in any case. Half of a surrogate pair becomes U+FFFD, because a worker that has
// shortened a reason must still be able to report it. Fields that must not change are an exactText.
var requestOptions = json.JoinOptions(json.MatchCaseInsensitiveNames(true), jsonv1.MatchCaseSensitiveDelimiter(true), jsontext.AllowInvalidUTF8(true))

// knownFields are the requestOptions that refuse unknown fields.
var knownFields = json.JoinOptions(requestOptions, json.RejectUnknownMembers(true))

// exactText is a JSON string that is stored as it was sent, or refused.
type exactText string

var errNoUnicode = errors.New("it is no Unicode text; send other bytes as base64, or a group as the parameter group")

func (t *exactText) UnmarshalJSON(value []byte) error {
	err := json.Unmarshal(value, (*string)(t))
	if _, invalid := errors.AsType[*jsontext.SyntacticError](err); invalid {
		return errNoUnicode
	}
	return err
}

// fieldError rewords an error of json.Unmarshal, which names the types of Go.
func fieldError(err error) string {
	wrong, ok := errors.AsType[*json.SemanticError](err)
	if !ok {
		return strings.TrimPrefix(err.Error(), "jsontext: ")
	}
	reason := "it has the wrong type, or is out of range"
	if errors.Is(err, json.ErrUnknownName) {
		reason = "there is no such field"
	} else if errors.Is(err, errNoUnicode) {
		reason = errNoUnicode.Error()
	}
	if wrong.JSONPointer == "" {
		return reason
	}
	return fmt.Sprintf("%.100q: %s", wrong.JSONPointer[1:], reason)
}

// displayQueue returns the name of a queue for people. If that differs from the name, because the name is not valid
// UTF-8, key is the name as used in paths.
func displayQueue(raw []byte) (name, key string) {
	if utf8.Valid(raw) {
		return string(raw), ""
	}
	return strconv.Quote(string(raw)), escapeQueue(string(raw))
}

// putName adds a name to an object, and its form in a path as keyField if that differs.
func putName(m map[string]any, field, keyField string, raw []byte) {
	shown, key := displayQueue(raw)
	m[field] = shown
	if key != "" {
		m[keyField] = key
	}
}

// pairsToObject converts the reply of SHOW, QSTAT or QGROUPS to a JSON object, with names in camelCase. It returns the body of a
// job separately, and leaves out its result.
func pairsToObject(v any) (m map[string]any, body []byte) {
	list, ok := v.([]any)
	if !ok {
		return nil, nil
	}
	m = map[string]any{}
	for i := 0; i+1 < len(list); i += 2 {
		name, _ := list[i].([]byte)
		raw, _ := list[i+1].([]byte)
		switch string(name) {
		case "body":
			body = raw
		case "result":
		case "queue", "name":
			putName(m, string(name), "queueKey", raw)
		case "group", "settings":
			putName(m, string(name), string(name)+"Key", raw)
		default:
			m[camelCase(string(name))] = jsonValue(list[i+1])
		}
	}
	return m, body
}

// valueOf returns the value with a name in a reply that consists of names and values, or nil.
func valueOf(reply any, name string) any {
	list, _ := reply.([]any)
	for i := 0; i+1 < len(list); i += 2 {
		if have, _ := list[i].([]byte); string(have) == name {
			return list[i+1]
		}
	}
	return nil
}

// jobObject converts the reply of SHOW FULL to a JSON object. It returns body and result separately; result is nil if the
// job has none.
func jobObject(reply any) (job map[string]any, body, result []byte) {
	job, body = pairsToObject(reply)
	if since, delivered := job["deliveredAt"]; delivered {
		job["worker"] = map[string]any{"name": job["workerName"], "addr": job["workerAddr"], "since": since}
		delete(job, "workerName")
		delete(job, "workerAddr")
		delete(job, "deliveredAt")
	}
	if crashed, failed := job["crashed"]; failed {
		job["crashed"] = crashed == int64(1)
	}
	result, _ = valueOf(reply, "result").([]byte)
	return job, body, result
}

// listedJob converts a job for a listing. To keep that small, it has only the start of the body, result, reason and last error.
func listedJob(reply any) map[string]any {
	job, body, result := jobObject(reply)
	putBodyStart(job, body)
	putTask(job, body, result)
	start := startOf(result)
	putResult(job, start)
	if len(start) < len(result) {
		job["resultTruncated"] = true
	}
	for _, name := range [...]string{"reason", "last-error"} {
		if text, _ := valueOf(reply, name).([]byte); len(text) > bodyStartMax {
			job[camelCase(name)] = jsonValue(startOf(text))
			job[camelCase(name)+"Truncated"] = true
		}
	}
	return job
}

// putResult adds a result to an object, unless it is nil.
func putResult(m map[string]any, raw []byte) {
	if raw != nil {
		b := newBody(raw)
		m["result"] = b.Text
		m["resultEncoding"] = b.Encoding
	}
}

// putBody adds a body to a job.
func putBody(job map[string]any, raw []byte) {
	b := newBody(raw)
	job["body"] = b.Text
	job["encoding"] = b.Encoding
}

// bodyStartMax is how many bytes of a body are in lists of jobs.
const bodyStartMax = 4096

// putBodyStart adds the start of a body to a job.
func putBodyStart(job map[string]any, raw []byte) {
	start := startOf(raw)
	putBody(job, start)
	if len(start) < len(raw) {
		job["truncated"] = true
	}
	job["bodyBytes"] = len(raw)
}

// startOf returns up to bodyStartMax bytes. It does not cut a UTF-8 character.
func startOf(raw []byte) []byte {
	if len(raw) <= bodyStartMax {
		return raw
	}
	cut := bodyStartMax
	for cut > bodyStartMax-utf8.UTFMax && !utf8.RuneStart(raw[cut]) {
		cut--
	}
	return raw[:cut]
}

// jsonValue converts a reply to a value for JSON.
func jsonValue(v any) any {
	switch v := v.(type) {
	case []byte:
		return newBody(v).Text
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = jsonValue(v[i])
		}
		return out
	}
	return v
}

// camelCase converts next-requeue-within to nextRequeueWithin.
func camelCase(name string) string {
	head, rest, more := strings.Cut(name, "-")
	for more && rest != "" {
		var part string
		part, rest, more = strings.Cut(rest, "-")
		head += strings.ToUpper(part[:min(1, len(part))]) + part[min(1, len(part)):]
	}
	return head
}
