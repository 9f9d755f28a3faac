package compare

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/disqo/disqo/bench/load"
	"github.com/disqo/disqo/server/tests/process"
)

// Edit is the time of a command that changes the middle of a long list.
type Edit struct {
	System   string  `json:"system"`
	Command  string  `json:"command"`
	Elements int     `json:"elements"`
	Micros   Figures `json:"us"`    // with the round trip and a new connection
	Ratio    Figures `json:"ratio"` // the time of the first system divided by that of this one
}

// editsPerRun is how often a command is timed in one process.
const editsPerRun = 20

// edits measures all systems that have lists without acknowledgements.
func (m *runner) edits(ctx context.Context) (rows []Edit, err error) {
	var systems []System
	for _, s := range m.o.Systems {
		if s.kind.protocol == "pops" {
			systems = append(systems, s)
		}
	}
	middle := strconv.Itoa(m.o.Stored / 2)
	commands := [][]string{{"LSET", queue, middle, "pivot"}, {"LINSERT", queue, "AFTER", "pivot", "new"}}
	micros := make([][]float64, len(commands)*len(systems))
	err = m.inTurns(len(systems), func(run, system int) error {
		return m.withNewBroker(ctx, systems[system], func(b *broker) error {
			o := m.options(b, storedSize, storedDepth, m.o.Stored)
			if _, err := load.Run(ctx, o, "produce"); err != nil {
				return err
			}
			for i, command := range commands {
				took, err := timeCommand(ctx, o.Addrs[0], command)
				if err != nil {
					return err
				}
				at := i*len(systems) + system
				micros[at] = append(micros[at], took)
				m.progress("run %d  %-12s %-8s %.0f us", run+1, systems[system].Name, command[0], took)
			}
			return nil
		})
	})
	for at, all := range micros {
		row := Edit{System: systems[at%len(systems)].Name, Command: commands[at/len(systems)][0], Elements: m.o.Stored, Micros: newFigures(all)}
		row.Ratio = ratio(newFigures(micros[at-at%len(systems)]), row.Micros)
		rows = append(rows, row)
	}
	return rows, err
}

// timeCommand returns the median time of a command in microseconds.
func timeCommand(ctx context.Context, addr string, command []string) (float64, error) {
	all := make([]float64, editsPerRun)
	for i := range all {
		began := time.Now()
		reply, err := process.Ask(ctx, addr, command...)
		if err != nil {
			return 0, err
		}
		all[i] = float64(time.Since(began).Microseconds())
		if reply == "-1" {
			return 0, fmt.Errorf("compare: %s has not found its element", command[0])
		}
	}
	return newFigures(all).Median, nil
}
