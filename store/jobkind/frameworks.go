package jobkind

import (
	"bytes"
	"slices"
	"strings"
)

// envelopes has the keys that each framework puts at the top level of all its jobs, which are JSON objects.
var envelopes = [...][]string{
	{"body", "content-type", "headers", "properties"}, // Celery
	{"job_class", "job_id", "arguments"},              // Active Job of Rails
	{"displayName", "job", "data"},                    // Laravel
}

// celeryQueues is in the names of the queues where Celery's adapter keeps its bindings and claims.
const celeryQueues = "_kombu."

// OfFramework reports whether a job belongs to Celery, Rails or Laravel. Released adapters and imports do not mark their jobs, so only
// the envelope can tell. It may read the whole body: do not call it for every job.
func OfFramework(queue string, body []byte) bool {
	if strings.Contains(queue, celeryQueues) {
		return true
	}
	var found [len(envelopes)]uint // a bit for each key
	complete := false
	eachKey(body, func(key []byte) bool {
		for i, keys := range envelopes {
			if at := slices.IndexFunc(keys, func(k string) bool { return k == string(key) }); at >= 0 {
				found[i] |= 1 << at
				complete = complete || found[i] == 1<<len(keys)-1
			}
		}
		return !complete
	})
	return complete
}

// eachKey yields the top-level keys of a JSON object as they are written, until yield returns false. It runs under the lock of a shard,
// so it neither validates nor allocates.
func eachKey(text []byte, yield func(key []byte) bool) {
	if !bytes.HasPrefix(text, []byte("{")) {
		return
	}
	var lastString []byte
	for i, depth := 1, 1; i < len(text) && depth > 0; i++ {
		switch text[i] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case '"':
			lastString = untilQuote(text[i+1:])
			i += len(lastString) + 1
		case ':':
			if depth == 1 && !yield(lastString) {
				return
			}
		}
	}
}

// untilQuote returns the text before the first quote that is not escaped, or all of it.
func untilQuote(text []byte) []byte {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return text[:i]
		}
	}
	return text
}
