package httpapi

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// This file converts between the options of QSET and JSON. It checks only the types. QSET checks the values.

// option is an option of QSET as a field of a JSON object.
type option struct {
	field       string // the word of QSET, in camelCase
	kind        optionKind
	parts       []string // the fields of a pair, in the order of QSET
	description string
}

// optionKind is the type of an option's value. Its text is for errors.
type optionKind string

const (
	wholeNumber optionKind = "a whole number"
	byteCount   optionKind = `a number of bytes, or a text such as "64mb"`
	oneWord     optionKind = "a text"
	onOrOff     optionKind = "true or false"
	numberPair  optionKind = "an object with the whole numbers "
)

var settingOptions = []option{
	{"ttl", wholeNumber, nil, "default: seconds that a job lives"},
	{"retry", wholeNumber, nil, "default: seconds that a consumer has; 0: deliver at most once"},
	{"maxTries", wholeNumber, nil, "default: failed deliveries after which a job is dead"},
	{"maxCrashes", wholeNumber, nil, "a job is dead when it has lost its worker so often"},
	{"backoff", numberPair, []string{"base", "max"}, "default: first and longest wait after a failure, in seconds"},
	{"keep", wholeNumber, nil, "default: seconds that a finished job stays"},
	{"maxJobs", wholeNumber, nil, "quota: unfinished jobs in the cluster"},
	{"maxBytes", byteCount, nil, "quota: the size of their bodies"},
	{"groupMaxJobs", wholeNumber, nil, "quota: unfinished jobs of each group"},
	{"onExpire", oneWord, nil, "drop, or dead to keep a job that expires unfinished"},
	{"rate", numberPair, []string{"count", "seconds"}, "at most so many deliveries in so many seconds"},
	{"burst", wholeNumber, nil, "deliveries that may exceed the rate"},
	{"active", wholeNumber, nil, "at most so many jobs are with consumers"},
	{"groupRate", numberPair, []string{"count", "seconds"}, "the rate of each group"},
	{"groupActive", wholeNumber, nil, "at most so many jobs of each group are with consumers"},
	{"ordered", onOrOff, nil, "one job of a group at a time, in order of arrival"},
	{"fair", onOrOff, nil, "groups take turns"},
	{"breaker", numberPair, []string{"failures", "seconds"}, "after so many failed deliveries in a row, the queue rests for so many seconds"},
}

// optionWords returns the words of QSET for a JSON object. A field that is null or false is not set.
func optionWords(raw []byte) (words []string, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(raw, &fields); err != nil {
		return nil, badRequest(`it takes a JSON object such as {"rate":{"count":50,"seconds":1},"fair":true}: %v`, syntaxError(raw, err))
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		at := slices.IndexFunc(settingOptions, func(o option) bool { return strings.EqualFold(o.field, name) })
		if at < 0 {
			return nil, errNoOption(name)
		}
		o := &settingOptions[at]
		more, ok := o.words(fields[name])
		if !ok {
			return nil, badRequest("%s takes %s%s, not %.100s", o.field, o.kind, strings.Join(o.parts, " and "), fields[name])
		}
		words = append(words, more...)
	}
	if len(words) == 0 {
		return nil, badRequest(`give at least one setting, such as {"active":10}; DELETE removes all settings of a pattern`)
	}
	return words, nil
}

func errNoOption(name string) error {
	known := make([]string, len(settingOptions))
	for i := range settingOptions {
		known[i] = settingOptions[i].field
	}
	return badRequest("there is no setting %.100q; known are: %s", name, strings.Join(known, ", "))
}

// words returns the option with its values as QSET takes them. ok is false if the value has another type.
func (o *option) words(value json.RawMessage) (words []string, ok bool) {
	var text string
	words = []string{o.field}
	switch {
	case string(value) == "null", o.kind == onOrOff && string(value) == "false":
		return nil, true
	case o.kind == onOrOff:
		return words, string(value) == "true"
	case o.kind == numberPair:
		var pair map[string]json.RawMessage
		ok = json.Unmarshal(value, &pair) == nil && len(pair) == len(o.parts)
		for _, part := range o.parts {
			words = append(words, string(pair[part]))
			ok = ok && isInteger(pair[part])
		}
		return words, ok
	case o.kind != wholeNumber && json.Unmarshal(value, &text) == nil:
		return append(words, text), true
	}
	return append(words, string(value)), o.kind != oneWord && isInteger(value)
}

// isInteger reports whether a JSON value is a number without a fraction or an exponent.
func isInteger(value json.RawMessage) bool {
	return len(value) > 0 && len(bytes.TrimLeft(value, "-0123456789")) == 0
}

// settingObject converts a setting of QGET, or its reply that there is none, to a JSON object. Its field options is what
// optionWords reads.
func settingObject(reply any) map[string]any {
	options := map[string]any{}
	out := map[string]any{"pattern": nil, "options": options}
	if pattern := patternOf(reply); pattern != nil {
		putName(out, "pattern", "patternKey", pattern)
	}
	if id := valueOf(reply, "configured-at"); id != nil {
		out["configuredAt"] = jsonValue(id)
	}
	for _, o := range settingOptions {
		if value := valueOf(reply, strings.ToLower(o.field)); value != nil {
			options[o.field] = o.value(value)
		}
	}
	return out
}

// patternOf returns the pattern in a setting of QGET.
func patternOf(reply any) []byte {
	pattern, _ := valueOf(reply, "pattern").([]byte)
	return pattern
}

// value converts the option's value in a reply of QGET to JSON.
func (o *option) value(reply any) any {
	switch o.kind {
	case onOrOff:
		return true
	case numberPair:
		pair := reply.([]any)
		return map[string]any{o.parts[0]: pair[0], o.parts[1]: pair[1]}
	}
	return jsonValue(reply)
}

// optionsSchema describes the JSON of the options for OpenAPI. A request must have an option, and only known ones. An answer may
// have none, or those of a later version, and gives sizes only as numbers.
func optionsSchema(isRequest bool) object {
	properties := object{}
	for _, o := range settingOptions {
		schema := o.schema(isRequest)
		schema["description"] = o.description
		properties[o.field] = schema
	}
	if isRequest {
		return object{"type": "object", "properties": properties, "additionalProperties": false, "minProperties": 1}
	}
	return object{"type": "object", "properties": properties}
}

func (o *option) schema(isRequest bool) object {
	integer := object{"type": "integer", "format": "int64"}
	switch {
	case o.kind == onOrOff:
		return object{"type": "boolean"}
	case o.kind == oneWord: // only onExpire
		return object{"type": "string", "enum": []string{"drop", "dead"}}
	case o.kind == byteCount && isRequest:
		return object{"type": []string{"integer", "string"}}
	case o.kind == numberPair:
		pair := object{"type": "object", "properties": object{o.parts[0]: integer, o.parts[1]: integer}, "required": o.parts}
		if isRequest {
			pair["additionalProperties"] = false
		}
		return pair
	}
	return integer
}
