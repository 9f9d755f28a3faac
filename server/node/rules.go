package node

import (
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/rules"
	"github.com/disqo/disqo/store"
)

// The rules of queues are entries of the replicated table, in the shards of their own names. Whenever one changes, the node makes
// a new book of them all, and gives it to each shard.

// ruling is the node's state for the rules.
type ruling struct {
	mu       sync.Mutex // held while the book changes; taken before a shard's lock
	book     atomic.Pointer[rules.Book]
	revision uint64                                   // the latest one in the book; under mu
	declared atomic.Pointer[map[string]rules.Setting] // by pattern; nil until DeclareRules
}

// Errors of SetRules. Their texts are for clients.
var (
	ErrNoMemoryForGroups = errors.New("the groups of the present jobs would exceed maxmemory, with about 220 bytes each: raise it, or drain the queue first")
	ErrNoMemoryForOrder  = errors.New("the leader must hold all jobs of an ORDERED queue, and is above 75% of its maxmemory: raise that, or consume jobs")
)

// Rules returns the settings of all queues. The result may be nil, which is an empty book.
func (n *Node) Rules() *rules.Book { return n.ruling.book.Load() }

// SetRules replaces the settings of a pattern at all nodes.
func (n *Node) SetRules(pattern string, o *rules.Options, logged *LogPos) error {
	if err := n.Rules().CheckRoom(pattern); err != nil {
		return err
	}
	s := &rules.Setting{Pattern: pattern, Options: o}
	if o.HasGroups() && !n.hasMemoryForGroups(n.Rules().With(s)) {
		return ErrNoMemoryForGroups
	}
	return n.writeRules(s.EntryName(), s.EntryText(), logged)
}

// groupCost is about what a group takes besides its key, in bytes.
const groupCost = 220

// hasMemoryForGroups reports whether the node can keep the groups that its jobs would have with another book.
func (n *Node) hasMemoryForGroups(next *rules.Book) bool {
	room, old := n.maxMemory.Load()-n.Used(), n.Rules()
	if n.maxMemory.Load() <= 0 || room > int64(n.Jobs())*(groupCost+store.MaxGroup) {
		return true
	}
	room = max(room, 100*groupCost) // a few groups are no danger, and may be what a flooded queue needs
	seed, seen := maphash.MakeSeed(), map[uint64]struct{}{}
	n.ScanJobs(0, -1, nil, func(j *store.Job) bool {
		if a := j.Attributes; a != nil && len(a.Group) > 0 && next.For([]byte(j.Queue)).HasGroups() && !old.For([]byte(j.Queue)).HasGroups() {
			key := maphash.Bytes(seed, a.Group) + 31*maphash.String(seed, j.Queue)
			if _, known := seen[key]; !known {
				seen[key], room = struct{}{}, room-groupCost-int64(len(a.Group))
			}
		}
		return room >= 0
	})
	return room >= 0
}

// UnsetRules removes the settings of a pattern at all nodes, and reports whether it had some. If they are from QSET, those of a
// directive apply again.
func (n *Node) UnsetRules(pattern string, logged *LogPos) (existed bool, err error) {
	s, _ := n.Rules().Find(pattern)
	switch {
	case s == nil:
		return false, nil
	case s.Node == n.ID() || slices.Contains(n.PeerIDs(), s.Node):
		return false, fmt.Errorf("node %s has these settings in its configuration: remove the directive queue there, or override it with QSET", s.Node)
	}
	return true, n.writeRules(s.EntryName(), "", logged)
}

// DeclareRules gives all nodes the settings of this node's configuration, which need no Node. They apply as long as some node
// declares them. Of different ones for a pattern, those of the latest call win.
func (n *Node) DeclareRules(list []rules.Setting) (err error) {
	declared := map[string]rules.Setting{}
	for _, s := range list {
		declared[s.Pattern] = s
	}
	n.ruling.declared.Store(&declared)
	patterns := slices.Concat(slices.Sorted(maps.Keys(declared)), n.Rules().Patterns())
	for i := 0; i < len(patterns) && err == nil; i++ {
		err = n.redeclare(patterns[i], i < len(declared))
	}
	return err
}

// redeclare makes the table agree with this node's configuration about a pattern. Only with overrule does it replace what another
// node has declared.
func (n *Node) redeclare(pattern string, overrule bool) error {
	declared := n.ruling.declared.Load()
	if declared == nil {
		return nil
	}
	own, has := (*declared)[pattern]
	own.Node = n.ID()
	switch _, known := n.Rules().Find(pattern); {
	case has && (known == nil || (overrule || known.Node == own.Node) && !slices.Equal(known.Words(), own.Words())):
		return n.writeRules(own.EntryName(), own.EntryText(), &LogPos{})
	case !has && known != nil && known.Node == own.Node:
		return n.writeRules(known.EntryName(), "", &LogPos{})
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

// rulesEntries returns the names of all entries that are not deleted.
func (n *Node) rulesEntries() (names []string) {
	for i := range n.shards {
		n.shards[i].read(func(s *store.Shard) { names = append(names, s.RulesEntries()...) })
	}
	return names
}

// loadRules makes the book from the entries in the log.
func (n *Node) loadRules() {
	if names := n.rulesEntries(); len(names) > 0 {
		n.applyRules(names, 0)
	}
}

// rulesChanged is called when entries have changed.
func (n *Node) rulesChanged(names []string) {
	changes := n.applyRules(names, max(n.clock.Now(), n.peers.view.Load().TookOverAt+1))
	n.updateView()
	n.lead.onChange()
	for _, s := range changes {
		_ = n.redeclare(s.Pattern, false) // without space in the log, that waits for the next start or reload
	}
}

// applyRules brings the book up to date with some entries, and returns what they say.
func (n *Node) applyRules(names []string, knownSince int64) []*rules.Setting {
	r := &n.ruling
	r.mu.Lock()
	defer r.mu.Unlock()
	old, changes := r.book.Load(), n.readRules(names)
	moreGates := false
	for _, s := range changes {
		was, _ := old.Find(s.Pattern)
		switch wasLimited := was != nil && was.Limited(); {
		case s.Options == nil: // another pattern may apply now
			moreGates = moreGates || !wasLimited && old.HasLimits()
		case wasLimited:
			s.KnownSince, s.Revision = was.KnownSince, was.Revision
		case s.Limited():
			s.KnownSince, s.Revision, moreGates = knownSince, r.revision+1, true
		}
	}
	book := old.With(changes...)
	r.book.Store(book)
	var only []byte
	if len(changes) == 1 && !rules.IsGlob(changes[0].Pattern) {
		only = []byte(changes[0].Pattern)
	}
	n.onEachShard(func(s *store.Shard, now int64, _ *store.Effects) { s.SetRulebook(now, book, only) })
	if moreGates {
		r.revision++
		n.regather(r.revision, names)
	}
	return changes
}

// readRules returns what some entries say now.
func (n *Node) readRules(names []string) (list []*rules.Setting) {
	for _, name := range names {
		var text string
		n.byQueue([]byte(name)).read(func(s *store.Shard) { text = s.RulesText(name) })
		if s, err := rules.FromEntry(name, text); err != nil {
			n.onBadRules(name, err)
		} else {
			list = append(list, s)
		}
	}
	return list
}

// regather makes the leader collect the jobs and leases of the queues that some entries have given a gate.
func (n *Node) regather(revision uint64, names []string) {
	p, g := &n.peers, &n.lead.gather
	p.mu.Lock()
	defer p.mu.Unlock()
	if g.rulesKnown, g.again = revision, true; n.Leads() {
		g.newRules = append(g.newRules, names...)
	}
}

// GathersForRules reports whether this node leads, and keeps gates closed because their rules are new.
func (n *Node) GathersForRules() bool {
	n.ruling.mu.Lock()
	defer n.ruling.mu.Unlock()
	v := n.peers.view.Load()
	return v.Role == store.Leader && v.GatheredRules < n.ruling.revision
}

// entriesFor returns the entries that new followers need before they count as served, and take commands.
func (n *Node) entriesFor(newcomers store.Set) []string {
	if newcomers.Empty() || n.Rules() == nil {
		return nil
	}
	return n.rulesEntries()
}

func (n *Node) sendRules(to store.Set, names []string) {
	for _, name := range names {
		n.applyUnlogged(n.byQueue([]byte(name)), func(s *store.Shard, _ int64, fx *store.Effects) { s.SendRules(to, name, fx) })
	}
}

// AwaitsRulesUntil returns until when a node that has just started waits for its leader, which sends the rules first, in
// milliseconds. It returns 0 if the node does not wait.
func (n *Node) AwaitsRulesUntil() int64 {
	if until := n.lead.rulesBy.Load(); until != 0 && n.clock.Now() < until {
		return until
	}
	return 0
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
