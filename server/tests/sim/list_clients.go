package sim

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// This file has the programs that use lists while faults happen. They push to an inbox, and pop from it or move its elements
// to a working list, from where an EXEC may replace them. Each step of the plan is one connection.

const (
	inbox         = "inbox"
	workingList   = "working"
	clientTimeout = 30 * second // then a client closes its connection
)

// element is what clients know about an element of these lists.
type element struct {
	stranded bool // see noteStranded

	body     string
	pushedAt unit.Millis
	holders  []*proc // when its push was confirmed
	reached  []*proc // all nodes that have added it, or were sent a copy
	received bool
	next     []*element // that an EXEC may have put in its place
}

// converse returns a function that sends a command, and handles its reply unless that is an error. The client hangs up after the last reply.
func (c *conn) converse() func(command string, handle func(reply string)) {
	var handlers []func(reply string)
	c.onReply = func(reply string) {
		if !isError(reply) {
			handlers[0](reply)
		}
		handlers = handlers[1:]
		if len(handlers) == 0 {
			c.hangUp()
		}
	}
	return func(command string, handle func(reply string)) {
		handlers = append(handlers, handle)
		c.send(command)
	}
}

// useList connects a program to a node.
func (c *clients) useList(p *proc, step *Step) {
	a := step.Arg
	cn, send := c.connectToLists(p)
	for range mix(a, 1) % 4 {
		body, e := c.newElement()
		send("LPUSH "+inbox+" "+body, func(string) { e.holders = c.s.holdersOf(body) })
	}
	send("LRANGE "+inbox+" 0 -1", c.s.checkPushedOnce)
	for i := range mix(a, 2) % 4 {
		if chance(50, a, 3, i) {
			send("BRPOP "+inbox+" 2", c.noteReceived)
			continue
		}
		send("BLMOVE "+inbox+" "+workingList+" RIGHT LEFT 2", func(reply string) {
			if reply == "nil" {
				return
			}
			commands := []string{"LREM " + workingList + " 1 " + reply}
			if e := c.elementIn(reply); chance(50, a, 6, i) { // the work has failed, and is queued again
				body, next := c.newElement()
				e.next = append(e.next, next)
				commands = []string{"MULTI", commands[0], "LPUSH " + inbox + " " + body, "EXEC"}
			} else {
				e.received = true
			}
			for _, command := range commands {
				send(command, func(string) {})
			}
		})
	}
	if chance(20, a, 4) {
		c.s.in(unit.Millis(mix(a, 5)%50), cn.hangUp)
	}
	c.s.in(clientTimeout, cn.hangUp)
}

func (c *clients) newElement() (body string, e *element) {
	e = &element{body: fmt.Sprint("n", len(c.elements)), pushedAt: c.s.now}
	c.elements = append(c.elements, e)
	c.byBody[e.body] = e
	return e.body, e
}

// elementIn returns the element in a reply, or nil.
func (c *clients) elementIn(reply string) *element {
	for _, word := range wordsIn(reply) {
		var number int
		if _, err := fmt.Sscanf(word, "n%d", &number); err == nil {
			return c.elements[number]
		}
	}
	return nil
}

// noteReceived notes the element in a reply.
func (c *clients) noteReceived(reply string) {
	if e := c.elementIn(reply); e != nil {
		e.received = true
	}
}

// survives reports whether a client has received an element or a node has it, or the same holds for one that has replaced it.
func (e *element) survives(exists map[string]bool) bool {
	return e.received || exists[e.body] || slices.ContainsFunc(e.next, func(next *element) bool { return next.survives(exists) })
}

// holdersOf returns the running nodes that have a job with this body.
func (s *sim) holdersOf(body string) (holders []*proc) {
	for _, p := range s.procs {
		if !p.alive {
			continue
		}
		p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool {
			if v.State != model.Acked && string(v.Body) == body && !slices.Contains(holders, p) {
				holders = append(holders, p)
			}
			return true
		})
	}
	return holders
}

// checkPushedOnce checks the reply to LRANGE for a list that gets each element by one push.
func (s *sim) checkPushedOnce(reply string) {
	elements := slices.Sorted(slices.Values(wordsIn(reply)))
	if all := len(elements); s.violates("pushed once", nil, len(slices.Compact(elements)) < all) {
		s.failAfterEvent("pushed once", nil, "a list has an element twice: %s", reply)
	}
}

// checkElements checks after the last fault that each confirmed element exists that no client has received, and that only the
// leader has elements in its queues.
func (s *sim) checkElements() {
	leader := s.checkOneLeader(s.procs, 0)
	exists := map[string]bool{}
	for _, p := range s.procs {
		p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool {
			j := s.clients.byID[v.ID]
			if v.State == model.Acked || !ofListClient(v) && (j == nil || j.spec == nil || j.spec.Side == 0) {
				return true
			}
			exists[string(v.Body)] = true
			if s.violates("at leader", j, v.State == model.Queued && p != leader) {
				s.failAfterEvent("at leader", j, "node %d leads, but node %d has %v in its list %s", leader.num, p.num, v.ID, v.Queue)
			}
			return true
		})
	}
	for _, e := range s.clients.elements {
		lost := !e.survives(exists)
		if len(e.holders) > 0 && s.violates("element lost", nil, lost, s.mayLose(e).when(lost)) {
			s.fail("element lost", nil, "%s was pushed after %d ms. No client has received it, and no node has it", e.body, e.pushedAt)
		}
	}
	if s.failure != nil {
		panic(stop{})
	}
}

func ofListClient(v *model.Job) bool {
	name := shortName(v.Queue)
	return name == inbox || name == workingList || name == taskSet || slices.Contains(tubes, name)
}

// mayLose returns an exemption if faults may have destroyed SYNC copies of an element, or all that it had when its push was confirmed.
func (s *sim) mayLose(e *element) excuse {
	const sync = 2
	intact := func(p *proc) bool { return p.faults.since(dataLoss|unsyncedLoss, e.pushedAt) == "" }
	keeps := func(p *proc) bool {
		return intact(p) && p.emptiedAt < e.pushedAt && p.faults.since(leaving, e.pushedAt) == ""
	}
	reached := e.withSuccessors()
	damaged := slices.DeleteFunc(slices.Clone(reached), intact)
	onlyLeftBehind := !slices.ContainsFunc(e.holders, keeps) && s.faultAmong(reached, anyFault, e.pushedAt) != ""
	return copiesLost.when(len(damaged) >= min(sync, len(e.holders)) || onlyLeftBehind || e.stranded)
}

// noteStranded is called at the end of the stop of a node without an AOF. If the node had to give up, it marks the elements that have
// never reached another node.
func (s *sim) noteStranded(p *proc, timedOut bool) {
	if !s.mayGiveUp(p, timedOut) {
		return
	}
	p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool {
		if e := s.clients.byBody[string(v.Body)]; e != nil && len(e.reached) == 1 {
			e.stranded = true
		}
		return true
	})
}

// mayGiveUp reports whether a stopping node may end with the last copy of a job. Faults must have stood between it and each other
// node. A link that is only slow or reset counts if the node has waited for it until the timeout.
func (s *sim) mayGiveUp(p *proc, timedOut bool) bool {
	kinds := anyFault
	if !timedOut {
		kinds &^= slowLink | resetLink | slowDisk
	}
	return s.cutOff(p, kinds, s.now-stopTimeout)
}

// withSuccessors returns the nodes that an element has reached, or one that has replaced it.
func (e *element) withSuccessors() []*proc {
	all := slices.Clone(e.reached)
	for _, next := range e.next {
		all = append(all, slices.DeleteFunc(next.withSuccessors(), func(p *proc) bool { return slices.Contains(all, p) })...)
	}
	return all
}

// noteReached is called when a node adds a job with a body, or is sent one.
func (c *clients) noteReached(p *proc, body []byte) {
	if e := c.byBody[string(body)]; e != nil && !slices.Contains(e.reached, p) {
		e.reached = append(e.reached, p)
	}
}

// removeElements acknowledges the elements of some lists at each node, also those of pops whose leases last.
func (s *sim) removeElements(lists ...string) {
	for _, p := range s.procs {
		var ids []jobid.ID
		p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool {
			if v.State != model.Acked && slices.Contains(lists, shortName(v.Queue)) {
				ids = append(ids, v.ID)
			}
			return true
		})
		p.on(p.boot, func() {
			p.ack(ids...)
		})
	}
}
