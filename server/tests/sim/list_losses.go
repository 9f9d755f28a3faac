package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// This file checks that no element is lost when a command races with a crash, or a node has missed the change of an expiry time.
// As in list_failover.go, there are no exemptions.

const (
	oldList, newList        = "old", "new"
	renewedList, lapsedList = "renewed", "lapsed"
)

// pushCopied pushes new elements to an empty list, and waits until all holders have them.
func (l *listProbe) pushCopied(list string, count int) (elements []string) {
	for range count {
		elements = append(elements, l.newElement())
	}
	l.expect(exchange{"RPUSH " + list + " " + strings.Join(elements, " "), strconv.Itoa(count)})
	l.s.advance(l.s.now + newsTime)
	return elements
}

// drawReplacement draws commands that put a new element in the place of each one in oldList.
func (l *listProbe) drawReplacement(old []string) (commands, next []string) {
	var removals, additions []string
	kind := l.rng.IntN(4)
	for i, element := range old {
		next = append(next, l.newElement())
		additions = append(additions, "RPUSH "+newList+" "+next[i])
		switch kind {
		case 0:
			commands = append(commands, fmt.Sprint("LSET ", oldList, " ", i, " ", next[i]))
		case 1:
			removals = append(removals, "LREM "+oldList+" 1 "+element)
		case 2:
			removals = append(removals, "LPOP "+oldList)
		default:
			removals = []string{"DEL " + oldList}
		}
	}
	if commands == nil {
		commands = slices.Concat([]string{"MULTI"}, removals, additions, []string{"EXEC"})
	}
	return commands, next
}

// replaceAndCrash kills the leader while it replaces elements.
func (l *listProbe) replaceAndCrash() {
	s := l.s
	l.check = "replaced"
	l.avoid = nil
	old := l.pushCopied(oldList, 6)
	l.expect(exchange{"LPOP " + newList, "nil"})
	commands, next := l.drawReplacement(old)
	l.crashDuring(commands, func(popped []string) {
		p := l.drawNode()
		has := slices.Concat(popped, wordsIn(l.ask(p, "LRANGE "+oldList+" 0 -1")), wordsIn(l.ask(p, "LRANGE "+newList+" 0 -1")))
		for i := range old {
			if s.violates("replaced", nil, !slices.Contains(has, old[i]) && !slices.Contains(has, next[i])) {
				s.fail("replaced", nil, "the leader is killed during %q, and no list has %s or %s", commands, old[i], next[i])
			}
		}
	})
	l.deleteAtAllHolders(oldList, newList)
}

// crashDuring kills the leader while it runs commands. Its followers may have just run out of memory. check runs before that node is
// back, and gets the words of the replies.
func (l *listProbe) crashDuring(commands []string, check func(received []string)) {
	s := l.s
	leader := s.checkOneLeader(s.procs, 0)
	c := l.drawNode().connect()
	if l.rng.IntN(2) == 0 {
		for _, p := range s.procs {
			if p != leader {
				p.maxMemory = 1
				p.node.Shards.SetMaxMemory(1)
			}
		}
	}
	c.send(commands...)
	s.advance(s.now + unit.Millis(l.rng.Int64N(80)))
	began := s.now
	received := wordsIn(strings.Join(c.replies, " "))
	s.faults.kill(leader, awayTime)
	c.hangUp()
	for _, p := range s.procs {
		s.faults.endLowMemory(p)
	}
	l.avoid = leader
	s.advance(s.now + leader.killTime())
	check(received)
	s.advance(began + awayTime)
	s.waitForLinks()
	l.avoid = nil
}

// deleteAtAllHolders deletes lists when each node has offered its elements to the leader.
func (l *listProbe) deleteAtAllHolders(lists ...string) {
	l.s.checkOneLeader(l.s.procs, recoveryTime)
	l.s.advance(l.s.now + takeoverTime)
	l.ask(l.drawNode(), "DEL "+strings.Join(lists, " "))
	l.s.removeElements(lists...) // a leader that has crashed may have popped some
	l.s.advance(l.s.now + newsTime)
}

// renewInPartition changes the expiry time of a list on one side of a partition, which lasts beyond the old time.
func (l *listProbe) renewInPartition() {
	const lasts = nodeTimeout + 3*takeoverTime
	s := l.s
	l.check = "expiry"
	l.avoid = nil
	elements := l.pushCopied(renewedList, 3)
	l.pushCopied(lapsedList, 3)
	l.expect(exchange{fmt.Sprint("PEXPIRE ", renewedList, " ", lasts), "1"}, exchange{fmt.Sprint("PEXPIRE ", lapsedList, " ", lasts), "1"})
	ends := s.now + lasts
	s.advance(s.now + newsTime)
	holders := s.holdersOf(elements[0])
	_, _, heal := l.split()
	renew := []string{"PERSIST " + renewedList, "EXPIRE " + renewedList + " 3600"}[l.rng.IntN(2)]
	p := holders[l.rng.IntN(len(holders))]
	l.expectAt(p, exchange{renew, "1"})
	has := l.ask(p, "LRANGE "+renewedList+" 0 -1")
	s.advance(ends + takeoverTime)
	heal()
	s.waitForLinks()
	s.checkOneLeader(s.procs, recoveryTime)
	s.advance(s.now + takeoverTime)
	if now := wordsIn(l.ask(l.drawNode(), "LRANGE "+renewedList+" 0 -1")); s.violates("expiry", nil, len(now) < len(wordsIn(has))) {
		s.fail("expiry", nil, "after %s at node %d in a partition, the list had %s, and now has %v", renew, p.num, has, now)
	}
	l.expect(exchange{"LLEN " + lapsedList, "0"})
	l.deleteAtAllHolders(renewedList)
}

// expireWithoutFollower lets a list expire and begin anew while a follower is away. That must not bring the old elements back.
func (l *listProbe) expireWithoutFollower() {
	s := l.s
	leader := s.checkOneLeader(s.procs, 0)
	l.check = "expiry"
	l.avoid = leader
	l.pushCopied(lapsedList, 3)
	away := l.drawNode()
	began := s.now
	if l.rng.IntN(2) == 0 {
		s.faults.freeze(away, awayTime)
	} else {
		s.faults.kill(away, awayTime)
	}
	s.advance(s.now + nodeTimeout + second)
	l.expectAt(leader, exchange{"PEXPIRE " + lapsedList + " 100", "1"})
	s.advance(s.now + second)
	element := l.newElement()
	l.expectAt(leader, exchange{"RPUSH " + lapsedList + " " + element, "1"})
	s.advance(began + awayTime)
	s.waitForLinks()
	s.checkLeaderStays(leader, "has got a follower back")
	s.advance(s.now + takeoverTime)
	l.avoid = nil
	l.expect(exchange{"LRANGE " + lapsedList + " 0 -1", arrayText([]string{element})})
	l.deleteAtAllHolders(lapsedList)
}

// tryToLose runs one of the probes of this file.
func (l *listProbe) tryToLose() {
	switch l.rng.IntN(4) {
	case 0:
		l.s.withoutRule(l.renewInPartition)
	case 1:
		l.expireWithoutFollower()
	default:
		l.replaceAndCrash()
	}
}
