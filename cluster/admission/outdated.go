package admission

import (
	"errors"
	"log/slog"
)

// upgradePath says how a cluster gets from an outdated version to this one. Without a log, stopping all nodes would lose the jobs.
const upgradePath = "upgrade every node to 0.3 first (from 0.1 by way of 0.2), or, with appendonly yes, stop all nodes and start them with this version"

// ErrOutdated says that another node runs version 0.1 or 0.2, which this version cannot work with.
var ErrOutdated = errors.New("a node of version 0.1 or 0.2 is refused: " + upgradePath)

// SayOutdated logs that the node with this id and address is refused because of its version.
func (l *Lines) SayOutdated(about Source, node, address string) {
	l.Say(slog.LevelWarn, about, "cluster: a node is refused because it runs version 0.1 or 0.2: "+upgradePath, "node", node, "address", address)
}
