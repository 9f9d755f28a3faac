package command

import (
	"encoding/binary"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// The parts of the CLUSTER forms exchange records of a fixed size, little-endian and without padding. An argument is a series of
// records. A reply is an array of bulk strings: a series of records, and then any texts.

const errBadRecords session.Fault = "ERR the nodes do not understand each other; use the command without CLUSTER until all have the same version"

// pack returns a series of records.
func pack[T any](records ...T) []byte {
	b, _ := binary.Append(nil, binary.LittleEndian, records) // fails only if T has no fixed size
	return b
}

// unpack reads a series of at least so many records.
func unpack[T any](b []byte, least int) ([]T, error) {
	var zero T
	size := binary.Size(zero)
	records := make([]T, len(b)/size)
	if _, err := binary.Decode(b, binary.LittleEndian, records); err != nil || len(b)%size != 0 || len(records) < least {
		return nil, errBadRecords
	}
	return records, nil
}

// replyRecords is the reply of a part.
func replyRecords[T any](s *session.Session, records []T, texts ...[]byte) {
	s.Reply.Array(1 + len(texts))
	s.Reply.Bulk(pack(records...))
	for _, text := range texts {
		s.Reply.Bulk(text)
	}
}

// readRecords reads what replyRecords has written. There are so many texts for each record, and then further ones.
func readRecords[T any](a session.Answer, each, further int) (records []T, texts [][]byte, err error) {
	words, _, ok := resp.CutCommand(a.Reply, nil)
	if !ok {
		return nil, nil, errBadRecords
	}
	if records, err = unpack[T](words[0], 0); err != nil || len(words)-1 != each*len(records)+further {
		return nil, nil, errBadRecords
	}
	return records, words[1:], nil
}

// written returns what write adds to the replies, and takes it out of them.
func written(s *session.Session, write func()) []byte {
	from := len(s.Reply.B)
	write()
	b := append([]byte{}, s.Reply.B[from:]...)
	s.Reply.B = s.Reply.B[:from]
	return b
}
