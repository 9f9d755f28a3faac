package admission

import (
	"errors"
	"fmt"
	"log/slog"
)

// upgradePath says how a cluster gets from an outdated version to this one. Without a log, stopping all nodes would lose the jobs.
const upgradePath = "upgrade every node to 0.7 first, one release at a time, or, with appendonly yes, stop all nodes and start them with this version"

// ErrOutdated says that another node runs a version that this one cannot work with. Outdated wraps it.
var ErrOutdated = errors.New("runs version 0.6 or older: " + upgradePath)

// Outdated returns ErrOutdated for the node with this id and address. That node logs only the first 256 bytes of it.
func Outdated(node, address string) error {
	return fmt.Errorf("node %s at %s %w", node, address, ErrOutdated)
}

// SayOutdated logs that the node with this id and address is refused because of its version.
func (l *Lines) SayOutdated(about Source, node, address string) {
	l.Say(slog.LevelWarn, about, "cluster: a node is refused because it runs version 0.6 or older: "+upgradePath, "node", node, "address", address)
}
