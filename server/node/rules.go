package node

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/rules"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// The rules of queues are entries of the replicated table, in the shards of their own names. Whenever one changes, the node makes
// a new book of them all, and gives it to each shard.

// ruling is the node's state for the rules.
type ruling struct {
	mu   sync.Mutex // held while the book changes; taken before a shard's lock
	book atomic.Pointer[rules.Book]
}

// ErrOldPeer is the error of SetRules in a cluster with a node that cannot apply them.
var ErrOldPeer = errors.New("a node of version 0.2 is in the cluster, and would ignore the settings of queues: upgrade all nodes first")

// Rules returns the settings of all queues. The result may be nil, which is an empty book.
func (n *Node) Rules() *rules.Book { return n.ruling.book.Load() }

// SetRules replaces the settings of a pattern at all nodes.
func (n *Node) SetRules(pattern string, o *rules.Options, logged *LogPos) error {
	if n.HasOldPeer() {
		return ErrOldPeer
	}
	if err := n.Rules().CheckRoom(pattern); err != nil {
		return err
	}
	s := &rules.Setting{Pattern: pattern, Options: o}
	return n.writeRules(s.EntryName(), s.EntryText(), logged)
}

// UnsetRules removes the settings of a pattern at all nodes, and reports whether it had some. If they are from QSET, those of a
// directive apply again.
func (n *Node) UnsetRules(pattern string, logged *LogPos) (existed bool, err error) {
	s, _ := n.Rules().Find(pattern)
	if s == nil {
		return false, nil
	}
	return true, n.writeRules(s.EntryName(), "", logged)
}

// DeclareRules gives all nodes the settings of this node's configuration, which need no Node. It removes those that this node has
// declared before and has no longer.
func (n *Node) DeclareRules(list []rules.Setting) error {
	book, kept := n.Rules(), map[string]bool{}
	for _, s := range list {
		s.Node, kept[s.Pattern] = n.ID(), true
		if _, old := book.Find(s.Pattern); old != nil && slices.Equal(old.Words(), s.Words()) {
			continue
		}
		if err := n.writeRules(s.EntryName(), s.EntryText(), &LogPos{}); err != nil {
			return err
		}
	}
	for _, pattern := range book.Patterns() {
		if _, old := book.Find(pattern); old != nil && old.Node == n.ID() && !kept[pattern] {
			if err := n.writeRules(old.EntryName(), "", &LogPos{}); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeRules changes an entry. That is urgent, because a quota helps a full disk.
func (n *Node) writeRules(name, text string, logged *LogPos) error {
	var refused error
	err := n.apply(n.byQueue([]byte(name)), reservation{changeSize + len(name) + len(text), aof.Urgent}, logged,
		func(s *store.Shard, now int64, fx *store.Effects) { refused = s.SetRulesEntry(now, name, text, fx) })
	return firstError(err, refused)
}

// loadRules makes the book from the entries in the log.
func (n *Node) loadRules() {
	var names []string
	for i := range n.shards {
		n.shards[i].read(func(s *store.Shard) { names = append(names, s.RulesEntries()...) })
	}
	if len(names) > 0 {
		n.applyRules(names, 0)
	}
}

// rulesChanged is called when entries have changed.
func (n *Node) rulesChanged(names []string) {
	if n.applyRules(names, max(n.clock.Now(), n.peers.view.Load().TookOverAt+1)) {
		n.regather()
	}
	n.lead.onChange()
}

// applyRules brings the book up to date with some entries. It reports whether more queues may have a gate now.
func (n *Node) applyRules(names []string, knownSince int64) (moreGates bool) {
	r := &n.ruling
	r.mu.Lock()
	defer r.mu.Unlock()
	old, changes := r.book.Load(), n.readRules(names, knownSince)
	book := old.With(changes...)
	r.book.Store(book)
	var only []byte
	if len(changes) == 1 && !rules.IsGlob(changes[0].Pattern) {
		only = []byte(changes[0].Pattern)
	}
	n.onEachShard(func(s *store.Shard, now int64, _ *store.Effects) { s.SetRulebook(now, book, only) })
	return book.HasLimits() && slices.ContainsFunc(changes, func(s *rules.Setting) bool {
		was, _ := old.Find(s.Pattern)
		is, _ := book.Find(s.Pattern)
		return (was == nil || !was.Limited()) && (is == nil || is.Limited())
	})
}

// readRules returns what some entries say now.
func (n *Node) readRules(names []string, knownSince int64) (list []*rules.Setting) {
	for _, name := range names {
		var text string
		n.byQueue([]byte(name)).read(func(s *store.Shard) { text = s.RulesText(name) })
		s, err := rules.FromEntry(name, text)
		if err != nil {
			n.onBadRules(name, err)
			continue
		}
		if list = append(list, s); s.Options != nil {
			s.KnownSince = knownSince
			if was, _ := n.Rules().Find(s.Pattern); was != nil && was.Limited() {
				s.KnownSince = was.KnownSince
			}
		}
	}
	return list
}

// regather makes the leader collect the jobs and leases of queues that have got a gate. Each node calls it, because none knows
// whether the others have the rules already.
func (n *Node) regather() {
	p, g := &n.peers, &n.lead.gather
	p.mu.Lock()
	switch v := p.view.Load(); {
	case n.Leads():
		g.again = true
		g.limitsChanged++
	case v.Role == store.Follower || v.Role == store.Joining:
		n.sendGather(store.SetOf(v.Leader), &wire.Gather{Step: wire.Again}, nil)
	}
	p.mu.Unlock()
	n.updateView()
}

// sendRules sends the rules to new followers. So they have them before they count as served, and take commands.
func (n *Node) sendRules(to store.Set) {
	if !to.Empty() && n.Rules() != nil {
		n.onEachShard(func(s *store.Shard, _ int64, fx *store.Effects) { s.SendRules(to, fx) })
	}
}

// Forwards reports whether a leader other than this node takes its commands now.
func (n *Node) Forwards() bool { return forwards(n.peers.view.Load()) }

func forwards(v *store.View) bool {
	return v.Role == store.Follower && v.Current.Has(v.Leader) && v.Linked.Or(v.Leavers).Or(v.Congested).Has(v.Leader)
}

// groupsBatch is how many groups are read before the shard's lock is released for a moment.
const groupsBatch = 256

// Groups returns up to count groups of a queue, in the order of their keys from a key on.
func (n *Node) Groups(name []byte, from string, count int) (list []store.GroupStat) {
	for more := true; more && len(list) < count; {
		n.readSettled(n.byQueue(name), func(s *store.Shard) {
			from, more = s.Groups(n.clock.Now(), name, from, min(groupsBatch, count-len(list)), func(g store.GroupStat) { list = append(list, g) })
		})
	}
	return list
}
