package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/command/catalog"
)

// otherCommands neither read nor change jobs, or are about one node.
var otherCommands = strings.Fields(`auth ping info shutdown monitor debug config cluster client slowlog time command latency hello loadjob
	bgrewriteaof backup export import acl workers echo readonly reset quit publish subscribe unsubscribe psubscribe punsubscribe pubsub role sentinel memory qfilledby`)

// Each command of the catalog that reads or changes jobs is drawn, with each of its options.
func TestEachCommandHasAGenerator(t *testing.T) {
	t.Parallel()
	type use struct{ command, word string }
	missing := map[use]bool{}
	unknown := maps.Clone(generators)
	for _, cmd := range catalog.Commands {
		delete(unknown, cmd.Name)
		if slices.Contains(otherCommands, cmd.Name) {
			continue
		}
		name := strings.ToUpper(cmd.Name)
		_, options := catalog.UsageOf(name)
		for _, word := range append(options, name) {
			missing[use{name, word}] = true
		}
	}
	delete(missing, use{"SCHEDULE", "ADDJOB"})                                        // its usage only refers to that command
	for word := range strings.FieldsSeq(strings.Join(editDelays, " ") + " REPLACE") { // replace.go draws these
		delete(missing, use{"ADDJOB", word})
	}
	require.Empty(t, unknown, "the catalog lacks these")

	m := newComparison(newSim(Options{Time: time.Millisecond}), rand.New(rand.NewPCG(1, 1)))
	m.start()
	m.advance(firstRound)
	c := m.connect(false)
	m.compare(c, argv{"QSET", "*:limited", "FAIR"}) // local commands are drawn only for the queues of the leader
	for i := 0; i < 50_000 && len(missing) > 0; i++ {
		for _, cmd := range append(m.drawTransaction(c), m.draw(c, anywhere), m.drawForm(c, productionChanges), m.drawForm(c, productionReads), m.drawForm(c, watchForms)) {
			for _, word := range cmd {
				delete(missing, use{cmd[0], word})
			}
		}
	}
	m.end()
	require.Empty(t, missing, "these are never drawn; see model_commands.go")
}
