package table

import (
	"iter"
	"maps"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// A lease that ends with a connection has a wire.Tie, which names that connection. The tie belongs to the job's latest token: it is
// recorded with the token, and the next token ends it. Announcements carry it to the other holders. Package server/node/consumers checks
// ties against the open connections.
//
// For one token, a tie changes only from unknown to a connection, and from either to wire.Untied. So the order of messages does not matter.

// tieCost is what Used counts for a tie, in bytes.
const tieCost = 64

// TieOf returns the tie of a job's latest delivery.
func (s *Table) TieOf(id *jobid.ID) wire.Tie {
	if len(s.ties) == 0 {
		return wire.Tie{}
	}
	return s.ties[*id]
}

// mergeTie notes the tie of the delivery with a token, and reports whether that was news.
func (s *Table) mergeTie(id *jobid.ID, token int64, tie wire.Tie) bool {
	if tie == (wire.Tie{}) || token == 0 || s.tokens[*id].value != token {
		return false
	}
	known, has := s.ties[*id]
	advances := tie == wire.Untied && known != wire.Untied
	if has && !advances {
		return false
	}
	if !has {
		s.countTie(id, 1)
	}
	s.ties[*id] = tie
	return true
}

// DropTie forgets the tie of a job.
func (s *Table) DropTie(id *jobid.ID) {
	if s.TieOf(id) != (wire.Tie{}) {
		delete(s.ties, *id)
		s.countTie(id, -1)
	}
}

// countTie adds the memory and the record of a job's tie, or with -1 takes them off.
func (s *Table) countTie(id *jobid.ID, sign int64) {
	s.accountExtra(sign * tieCost)
	if segment := s.tokens[*id].recordedIn; s.InAOF(segment) {
		s.liveBytes.add(segment, sign*int64(record.TieSize))
	}
}

// tokenRecordSize returns the size of the records of a job's token and tie.
func (s *Table) tokenRecordSize(id *jobid.ID) int64 {
	if s.TieOf(id) == (wire.Tie{}) {
		return int64(record.TokenSize)
	}
	return int64(record.TokenSize + record.TieSize)
}

// Untie is called before a delivery is given back for its connection. It returns false if that delivery is over, or was given back before.
func (s *Table) Untie(id *jobid.ID, token int64, fx *model.Effects) bool {
	if !s.HasDelivery(id, token) || s.TieOf(id) == wire.Untied {
		return false
	}
	s.SetToken(id, token, wire.Untied, fx)
	return true
}

// EndTie is called when a command queues a job. WORKING may lease the job again, and the former connection must not end that lease.
func (s *Table) EndTie(id *jobid.ID, fx *model.Effects) {
	if s.TieOf(id) != (wire.Tie{}) {
		s.SetToken(id, s.TokenOf(*id), wire.Untied, fx)
	}
}

// Ties yields all ties in random order. The caller may drop ties meanwhile.
func (s *Table) Ties() iter.Seq2[jobid.ID, wire.Tie] { return maps.All(s.ties) }
