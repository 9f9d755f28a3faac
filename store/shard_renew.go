package store

import (
	"errors"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// This file is only for nodes of version 0.3. They send and take RENEW for WORKING at a node without a copy; see server/node/errand/renew.go.

// AskToRenew asks a node to run WORKING. The node must know RENEW.
func (s *Shard) AskToRenew(to uint16, m *wire.Renew, fx *Effects) { s.send(nodeset.Of(to), m, fx) }

// onRenew runs WORKING for a client of another node.
//
// Invariant: the answer leaves only when the AOF has the lease.
func (s *Shard) onRenew(now int64, from uint16, m *wire.Renew, fx *Effects) {
	answer := &wire.Renewed{ID: m.ID, Request: m.Request}
	if m.Token == 0 || !s.Outdated(&m.ID, m.Token) {
		var err error
		answer.Retry, err = s.WorkingOn(now, &m.ID, m.Token, fx)
		answer.NoJob, answer.TooLate = errors.Is(err, ErrNoJob), errors.Is(err, ErrTooLate)
	}
	s.sendAfterAOF(nodeset.Of(from), answer, fx)
}
