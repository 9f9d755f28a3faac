package absence

import (
	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A producer may ask for fewer copies than usual, and the node may fail before its next upkeep. So the queue enters the report at once.
// Under the majority rule, the reply also waits until peers have that report: they rely on it when the node falls silent, and a node
// that is cut off works for two more seconds.

const (
	noticeLasts = 1000 // milliseconds after the last such job
	noticesMax  = 100  // each one costs a report, so further ones share a notice for all queues

	// ReceiptWait is in milliseconds. A node whose peers are silent for so long has lost its majority.
	ReceiptWait = 2000
)

// anyQueue is the key of the notice for all queues.
var anyQueue wire.Scarce

// notice keeps a queue in the report, even at moments when it has no job with few copies.
type notice struct {
	until unit.Millis
	heard bool // by enough peers
}

// Receipt waits until enough peers have a report. Only one goroutine may use it.
type Receipt struct {
	absence *Absence
	notice  *notice
	round   *round.Round[*wire.Results]
	missing int
}

// IsScarce reports whether a job that is confirmed with so many copies needs Announce. 0 says that no job was added.
func (a *Absence) IsScarce(copies uint16) bool {
	return copies > 0 && a.peers.Size() > 1 && int(copies) < a.promised()
}

// Announce is called before such a job is confirmed. The reply must wait for the result, unless that is nil. wake is called when Poll
// may have news, and after wait at the latest.
func (a *Absence) Announce(queue []byte, copies uint16, wait unit.Millis, wake func()) *Receipt {
	n, heard := a.renewNotice(queue, uint8(copies))
	if heard || a.peers.Voters() < 2 || planted.Is(planted.UnheardReport) {
		return nil
	}
	question := round.Question{Everyone: true, Send: a.askForReceipt, Repeat: true, AwaitSilent: true, Wait: wait, Wake: wake, Eager: true}
	return &Receipt{absence: a, notice: n, round: round.Open[*wire.Results](a.rounds, question), missing: a.promised() - 1}
}

// renewNotice makes sure that the report has a queue.
func (a *Absence) renewNotice(queue []byte, copies uint8) (n *notice, heard bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	until := a.clock.Now() + noticeLasts
	n = a.notices[wire.Scarce{Queue: string(queue), Copies: copies}]
	isFull := len(a.notices) >= noticesMax
	if n == nil && isFull {
		n = a.notices[anyQueue]
	}
	if n != nil {
		n.until = until
		return n, n.heard
	}
	key := wire.Scarce{Queue: string(queue), Copies: copies}
	if isFull {
		key = anyQueue
	}
	n = &notice{until: until}
	a.notices[key] = n
	if a.own.version > 0 { // the first report needs the queues of the loaded jobs
		set := setOf(&a.own.Coverage)
		a.addNotices(set)
		a.report(set)
	}
	return n, false
}

// addNotices adds the queues of the notices to those of a report, and drops the notices that have ended. The caller holds a.mu.
func (a *Absence) addNotices(set *scarceSet) {
	now := a.clock.Now()
	for key, n := range a.notices {
		switch {
		case now >= n.until:
			delete(a.notices, key)
		case key == anyQueue:
			set.omit()
		default:
			set.add(key)
		}
	}
}

// askForReceipt sends a peer a question that follows the present report on its link.
func (a *Absence) askForReceipt(number uint64, to nodeset.Node) bool {
	link := a.peers.Link(to)
	a.mu.Lock()
	p := a.byNode[a.peers.Index.ID(to)]
	isTold := p != nil && p.told.version == a.own.version && p.told.session == link.Session
	a.mu.Unlock()
	return isTold && a.node.AskForReceipt(number, to)
}

// Poll reports whether the wait is over, and whether enough peers have the report.
func (r *Receipt) Poll() (over, heard bool) {
	over = r.round.Over()
	r.missing -= len(r.round.Take())
	if r.missing > 0 {
		return over, false
	}
	r.round.Close()
	r.absence.mu.Lock()
	defer r.absence.mu.Unlock()
	r.notice.heard = true
	return true, true
}
