package protocol_test

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
)

// Only events change what a node knows about an owner. These helpers use them to reach a state at once.

// presumeOwner makes a holder take a node for the owner, without an announcement.
func presumeOwner(c *table.Copies, owner nodeset.Node) { c.OnCopy(owner, c.Number(), false) }

// setNumber gives a job at least this number, and less than ownership.ClientWeight more.
func setNumber(c *table.Copies, number uint32) {
	c.OnRevived(c.Owner())
	for c.Number() < number {
		c.OnCommand()
	}
}

// setAsked brings a waiting copy to AskedOwner or AskedAll. No question is sent.
func setAsked(c *table.Copies, phase ownership.Phase) {
	unconfirmed := nodeset.Of(c.Owner())
	d := ownership.Decision{
		Node:   ownership.Node{View: &model.View{}, Chance: &table.Table{}},
		Job:    ownership.Job{Retry: 1000, Others: unconfirmed, Pending: unconfirmed},
		Record: ownership.Record{Knowledge: c.Knowledge, State: jobstate.CopyQueued},
	}
	d.OnTimer()
	if phase == ownership.AskedAll {
		d.OnTimer()
	}
	if d.Phase() != phase {
		panic("the copy was not waiting")
	}
	c.Knowledge = d.Knowledge
}
