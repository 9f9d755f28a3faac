package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// This file has the probes that only sorted sets need. As in list_failover.go, there are no exemptions.

// probeSets needs an empty set, and leaves no member at any node.
func (l *listProbe) probeSets() {
	l.waitForMember()
	if l.rng.IntN(4) == 0 {
		l.s.withoutRule(l.scoreInPartition)
	} else {
		l.scoreAndCrash()
	}
}

// waitForMember lets a client wait for the first or last of the members that one ZADD adds.
func (l *listProbe) waitForMember() {
	l.check = "one list"
	l.avoid = nil
	add := l.drawMembers(3)
	take := l.drawSetPop(true)
	c := l.drawNode().connect()
	c.send(take.command)
	l.s.advance(l.s.now + unit.Millis(l.rng.Int64N(200)))
	l.expect(add)
	l.compare(c, take)
	c.hangUp()
	l.expect(l.readSet(), l.deleteSet())
}

// drawMembers draws one ZADD for new members.
func (l *listProbe) drawMembers(count int) exchange {
	command := "ZADD " + rankedSet
	for range count {
		command += strings.TrimPrefix(l.drawScore(l.newElement()).command, "ZADD "+rankedSet)
	}
	return exchange{command, fmt.Sprint(count)}
}

// scoreAndCrash kills the leader while it gives members new scores, or moves them to a list.
func (l *listProbe) scoreAndCrash() {
	l.check = "replaced"
	l.expect(l.drawMembers(6), exchange{"LPOP " + newList, "nil"})
	l.s.advance(l.s.now + newsTime)
	var commands []string
	for _, member := range l.ranked() {
		commands = append(commands, drawFrom(l.rng, [][]string{
			{"ZADD " + rankedSet + " -1 " + member},
			{"ZINCRBY " + rankedSet + " 1 " + member},
			{"MULTI", "ZREM " + rankedSet + " " + member, "LPUSH " + newList + " " + member, "EXEC"},
		})...)
	}
	l.crashDuring(commands, func([]string) { l.checkMembers(commands) })
	l.checkMembers(commands)
	l.deleteAtAllHolders(rankedSet, newList)
}

// scoreInPartition gives each member a new score on both sides of a partition. One ZREM must remove it for good afterwards.
func (l *listProbe) scoreInPartition() {
	s := l.s
	l.check = "merge"
	l.expect(l.drawMembers(3))
	s.advance(s.now + newsTime)
	small, large, heal := l.split()
	var commands []string
	for _, member := range l.ranked() {
		for _, p := range []*proc{small[0], large[0]} {
			commands = append(commands, l.drawScore(member).command)
			l.ask(p, commands[len(commands)-1])
		}
	}
	heal()
	s.waitForLinks()
	s.checkOneLeader(s.procs, recoveryTime)
	l.checkMembers(commands)
	l.expect(exchange{"ZREM " + rankedSet + " " + strings.Join(l.ranked(), " "), "3"})
	s.advance(s.now + recoveryTime)
	l.expect(exchange{"ZCARD " + rankedSet, "0"})
}

// checkMembers checks that each member of the model is in the set once, or in newList.
func (l *listProbe) checkMembers(commands []string) {
	p := l.drawNode()
	set := l.ask(p, l.readSet().command)
	list := l.ask(p, "LRANGE "+newList+" 0 -1")
	l.s.checkSorted(set)
	for _, member := range l.ranked() {
		if l.s.violates(l.check, nil, !slices.Contains(wordsIn(set+list), member)) {
			l.s.fail(l.check, nil, "after a fault during %q, %s is neither in the set %s nor in the list %s", commands, member, set, list)
		}
	}
}
