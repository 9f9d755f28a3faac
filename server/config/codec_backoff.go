package config

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Backoff has the first and the longest wait after a failure, in seconds. The zero value means no wait.
type Backoff struct{ First, Max uint32 }

// String returns the value as it is written in a configuration.
func (b Backoff) String() string {
	if b.First == 0 {
		return "no"
	}
	return fmt.Sprintf("%d %d", b.First, b.Max)
}

var errBackoff = errors.New("must be 'no', or the first and the longest wait in seconds, such as '1 300'")

// backoff is "no" or two times. They may come in one argument, as from CONFIG SET.
func backoff(field func(*Config) *Backoff) codec {
	k := singleValue(field, Backoff{First: 1, Max: 300}, "no, or first longest: seconds, 1 or more", readBackoff, Backoff.String)
	parseOne := k.parse
	k.parse = func(c *Config, args []string) error { return parseOne(c, []string{strings.Join(args, " ")}) }
	k.entries = func(c *Config) []entry { return []entry{{args: strings.Fields(field(c).String())}} }
	return k
}

func readBackoff(text string) (Backoff, error) {
	if strings.EqualFold(text, "no") {
		return Backoff{}, nil
	}
	words := strings.Fields(text)
	if len(words) != 2 {
		return Backoff{}, errBackoff
	}
	first, errFirst := strconv.ParseUint(words[0], 10, 32)
	longest, errLongest := strconv.ParseUint(words[1], 10, 32)
	if errFirst != nil || errLongest != nil || first == 0 || longest < first {
		return Backoff{}, errBackoff
	}
	return Backoff{uint32(first), uint32(longest)}, nil
}
