package acl

import (
	"slices"
	"strings"

	"github.com/disqo/disqo/server/internal/glob"
)

// channels are the channels that a user may use. Until there is a rule about channels, a user who may use every queue
// may also use every channel, and other users none. So users from before there were channels keep the rights that they
// had.
type channels struct {
	restricted bool     // there was a rule about channels
	all        bool     // may use every channel; patterns is empty then
	patterns   []string // glob patterns of the allowed channels; at most patternsMax
}

// add allows the channels that match a pattern.
func (c *channels) add(pattern string) (err error) {
	if pattern == "*" {
		*c = channels{all: true}
	}
	if !c.all {
		c.patterns, err = withPattern(c.patterns, pattern)
	}
	c.restricted = c.restricted || err == nil
	return err
}

// rules returns the rules about channels. No rule contains a blank.
func (c *channels) rules() []string {
	switch {
	case !c.restricted:
		return nil
	case c.all:
		return []string{"&*"}
	case len(c.patterns) == 0:
		return []string{"resetchannels"}
	}
	rules := make([]string, len(c.patterns))
	for i, p := range c.patterns {
		rules[i] = "&" + p
	}
	return rules
}

// EveryChannel reports whether the user may use every channel.
func (u *User) EveryChannel() bool { return u.channels.all || !u.channels.restricted && u.allQueues }

// Channel reports whether the user may use this channel.
func (u *User) Channel(name string) bool {
	return u.EveryChannel() || slices.ContainsFunc(u.channels.patterns, func(p string) bool { return glob.Match(p, name) })
}

// ChannelPattern reports whether the user may subscribe to this pattern. One of the rules must have the same pattern:
// it is not enough that a rule allows all channels that match.
func (u *User) ChannelPattern(pattern string) bool {
	return u.EveryChannel() || slices.Contains(u.channels.patterns, pattern)
}

// coversChannels reports whether the user may use all channels that the other user may use.
func (u *User) coversChannels(other *User) bool {
	return !(other.EveryChannel() && !u.EveryChannel()) && !slices.ContainsFunc(other.channels.patterns, func(p string) bool { return !u.ChannelPattern(p) })
}

// ChannelPatterns returns the patterns for the channels, as ACL GETUSER shows them.
func (u *User) ChannelPatterns() string {
	if u.EveryChannel() {
		return "&*"
	}
	return strings.TrimPrefix(strings.Join(u.channels.rules(), " "), "resetchannels")
}
