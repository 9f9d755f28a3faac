package store

import (
	"github.com/disqo/disqo/store/wire"
)

// Outbox has the messages of a change: encoded in Buf, one after the other. The owner of the Effects takes them under
// the lock of the shard, and calls Reset.
type Outbox struct {
	Buf  []byte
	Mail []Mail
}

// Mail is a message to be sent.
type Mail struct {
	To   Set
	Kind wire.Kind
	End  int // where it ends in Buf
	// Safe says that the message must wait until the records of the change are safe in the log, because other nodes forget
	// or give up something when they get it.
	Safe bool
}

// maxOutbox is how many bytes of messages a change may produce before it leaves the rest to the next one. Copies of
// jobs may be large.
const maxOutbox = 1 << 20

// Reset empties the outbox.
func (o *Outbox) Reset() {
	if cap(o.Buf) > journalKeep {
		o.Buf, o.Mail = nil, nil
	}
	clear(o.Mail)
	o.Buf, o.Mail = o.Buf[:0], o.Mail[:0]
}

// Take moves the messages of another outbox to the end of this one.
func (o *Outbox) Take(from *Outbox) {
	for _, m := range from.Mail {
		m.End += len(o.Buf)
		o.Mail = append(o.Mail, m)
	}
	o.Buf = append(o.Buf, from.Buf...)
	from.Reset()
}

// send sends a message to some nodes, but never to this one.
func (s *protocol) send(to Set, m wire.Message, fx *Effects) { s.post(to, m, false, fx) }

// sendAfterLog is send for a message that waits until the records of this change are safe in the log.
func (s *protocol) sendAfterLog(to Set, m wire.Message, fx *Effects) { s.post(to, m, true, fx) }

func (s *protocol) post(to Set, m wire.Message, afterLog bool, fx *Effects) {
	if to = to.Without(Self); to.Empty() {
		return
	}
	var kind wire.Kind
	fx.Outbox.Buf, kind = wire.Append(fx.Outbox.Buf, m, sender{&s.jobTable})
	fx.Outbox.Mail = append(fx.Outbox.Mail, Mail{to, kind, len(fx.Outbox.Buf), afterLog})
}

// sender implements wire.Sender.
type sender struct{ table *jobTable }

func (s sender) Nodes() NodeIndex  { return s.table.limits.Nodes }
func (s sender) Token(id ID) int64 { return s.table.tokens[id].value }
