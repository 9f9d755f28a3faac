package sim

import (
	"cmp"
	"strconv"

	"github.com/disqo/disqo/store/unit"
)

// One node after the other publishes a message with the time. The subscribers of all other nodes get it once, in order.

const publishEvery = 5 * second

// publish publishes a message, and the next one later.
func (s *sim) publish() {
	from := s.procs[int(s.now/publishEvery)%len(s.procs)]
	sent := s.now
	if s.clients.loadOver {
		return
	}
	s.in(publishEvery, s.publish)
	if !from.accepts() || from.frozen {
		return
	}
	from.ask(nil, "PUBLISH", strconv.Itoa(from.num), strconv.FormatInt(int64(sent), 10))
	s.in(second, func() {
		for _, to := range s.procs {
			if to == from {
				continue
			}
			why := cmp.Or(s.faultAmong([]*proc{from, to}, delaying|forgotten|restarting, sent), s.clients.lostEntry(to, sent))
			if s.violates("published", nil, to.published[from.num] != int64(sent), why) {
				s.fail("published", nil, "node %d has not got the message that node %d has published", to.num, from.num)
			}
		}
	})
}

// receivePublished is called when the node has a message for its subscribers. It checks that messages arrive once, and in order.
func (p *proc) receivePublished(channel, message []byte) {
	from, err := strconv.Atoi(string(channel))
	if err != nil {
		return // a broker announces a dead job
	}
	sent, _ := strconv.ParseInt(string(message), 10, 64)
	if p.s.violates("published", nil, sent <= p.published[from], p.s.clients.lostEntry(p, unit.Millis(sent))) {
		p.s.failAfterEvent("published", nil, "node %d gets a message of node %d again, or out of order", p.num, from)
	}
	p.published[from] = max(p.published[from], sent)
}
