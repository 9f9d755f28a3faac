package stepstate

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"slices"
)

// member is a name of a JSON object with its value.
type member struct {
	name  string
	value json.RawMessage
	text  []byte // of both, as written
}

func newMember(name string, value []byte) member {
	quoted, _ := jsonv2.Marshal(name, json.DefaultOptionsV1(), jsontext.EscapeForHTML(false)) // a string always has an encoding
	whole := slices.Concat(quoted, []byte(":"), value)
	return member{name: name, value: whole[len(quoted)+1:], text: whole}
}

// membersOf splits a JSON object, which may begin with a byte order mark.
func membersOf(object []byte) (members []member, err error) {
	object = bytes.TrimPrefix(object, []byte("\xef\xbb\xbf"))
	decoder := json.NewDecoder(bytes.NewReader(object))
	if first, _ := decoder.Token(); first != json.Delim('{') {
		return nil, errors.New("it is not a JSON object")
	}
	for decoder.More() {
		start := decoder.InputOffset()
		key, err := decoder.Token()
		if err != nil {
			return nil, err
		}
		var m member
		if err := decoder.Decode(&m.value); err != nil {
			return nil, err
		}
		m.name, _ = key.(string)
		m.text = bytes.TrimLeft(object[start:decoder.InputOffset()], ", \t\r\n")
		members = append(members, m)
	}
	_, err = decoder.Token()
	return members, err
}

// valueOf returns the value with a name, or nil. Of several, the last one counts.
func valueOf(members []member, name string) (value json.RawMessage) {
	for _, m := range members {
		if m.name == name {
			value = m.value
		}
	}
	return value
}

func objectOf(members []member) []byte {
	texts := make([][]byte, len(members))
	for i, m := range members {
		texts[i] = m.text
	}
	return slices.Concat([]byte("{"), bytes.Join(texts, []byte(",")), []byte("}"))
}
