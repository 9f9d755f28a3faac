package relay

import (
	"cmp"
	"fmt"
	"regexp"
	"sync/atomic"
)

// outcome is the error of the last attempt at something.
type outcome struct{ last atomic.Pointer[error] }

func (o *outcome) set(err error) { o.last.Store(&err) }

func (o *outcome) get(untried error) error { return *cmp.Or(o.last.Load(), &untried) }

var numbers = regexp.MustCompile(`\d+`)

// gist is the same for errors that differ only in ports or times, so that the log has each reason once.
func gist(err error) string { return numbers.ReplaceAllString(fmt.Sprint(err), "") }
