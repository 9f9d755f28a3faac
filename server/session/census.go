package session

import "github.com/disqo/disqo/server/node/shards"

// Selection is the result of Command.Selects.
type Selection = shards.Selection

// census has the queues with jobs at other nodes, for a command that looks for lists.
type census struct {
	asked shards.Selection
	names []string // at least those that were asked for
}

// beginCensus asks the followers for the lists that a request needs. A transaction gets all.
func (s *Session) beginCensus(r *request) {
	r.census = &census{asked: shards.AllLists()}
	if r.cmd.Selects != nil {
		r.census.asked = r.cmd.Selects(s, s.wordsOf(r))
	}
	r.round = s.Node.Leader.Census(r.census.asked, s.wake)
}

// AskedPage returns the page to which the results of EachOtherList are limited, if there is one.
func (s *Session) AskedPage() (page shards.Selection, ok bool) {
	if s.census == nil {
		return page, false
	}
	return s.census.asked, s.census.asked.To != 0
}

// EachOtherList calls yield with the queues that have jobs only at other nodes, until yield returns false. These are at least the
// ones that Command.Selects has asked for.
func (s *Session) EachOtherList(yield func(name string) bool) {
	if s.census == nil {
		return
	}
	for _, name := range s.census.names {
		if s.Node.Surveys.IsOnlyElsewhere([]byte(name)) && !yield(name) {
			return
		}
	}
}
