package client

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// The sizes of a reason's parts, in bytes.
const (
	reasonMax    = 8192
	firstLineMax = 512           // the broker groups jobs by it, and WAITJOB returns no more
	messageMax   = reasonMax / 2 // of a message that is too long for the first line; the rest is for the trace
)

var lineBreaks = strings.NewReplacer("\r\n", " ", "\n", " ", "\r", " ")

// crashed is the error of a handler that did not return.
type crashed struct {
	message string
	stack   []byte
}

func (c *crashed) Error() string { return c.message }

// reasonOf returns the error on one line, by which the broker groups jobs, and then its trace. A trace of Go begins with the
// frames nearest the error, so a long one loses its end.
func reasonOf(err error) string {
	message := fmt.Sprint(err) // survives an Error method that panics
	reason := cutText(lineBreaks.Replace(message), firstLineMax)
	if len(message) > firstLineMax {
		reason += "\n" + cutText(message, messageMax)
	}
	if trace := strings.Trim(traceOf(err), "\n"); trace != "" {
		reason += "\n" + trace
	}
	return cutText(reason, reasonMax)
}

// traceOf returns the stack of a crash, or else what %+v adds to the first error in the chain that has details. Wrappers such as
// those of [Bury] and [fmt.Errorf] have none.
func traceOf(err error) string {
	if c, ok := errors.AsType[*crashed](err); ok {
		return string(c.stack)
	}
	for ; err != nil; err = errors.Unwrap(err) {
		message := fmt.Sprint(err)
		details := fmt.Sprintf("%+v", err)
		if details != message {
			return strings.TrimPrefix(details, message+"\n")
		}
	}
	return ""
}

// cutText returns at most size bytes of a text, without splitting a character.
func cutText(text string, size int) string {
	if len(text) <= size {
		return text
	}
	end := size
	for end > size-utf8.UTFMax+1 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end]
}
