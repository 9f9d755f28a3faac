package broker

import (
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/cluster"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node/persistence"
)

// An append-only file becomes outdated when its node runs without it, and loading it would revive the jobs that have finished since.
// So nodes.conf has a mark for as long as the node keeps the file up to date.

// aofMark returns the mark for the append-only file of a configuration, or "" if that keeps none. It is a relative path, so it
// stays true if the data directory is moved.
func aofMark(cfg *config.Config) string {
	if !cfg.AppendOnly {
		return ""
	}
	path, err := filepath.Rel(filepath.Dir(cfg.Path(cfg.ClusterConfigFile)), cfg.AOFDir())
	if err != nil { // they are on different drives
		path = cfg.AOFDir()
	}
	return strconv.Quote(path)
}

// CheckAOFMark returns an error if a start would load an append-only file that may be outdated, and the user has not asked for that.
// fs is nil for the system's file system.
func CheckAOFMark(set *config.Set, fs aof.FS) error {
	cfg := set.Get()
	if !cfg.AppendOnly || set.AsksForAOF() || cfg.AOFEnqueueJobsOnce {
		return nil
	}
	present, _ := persistence.Present(persistence.Options{FS: fs, Dir: cfg.AOFDir()}) // loading reports an error
	if !present {
		return nil
	}
	identity := cfg.Path(cfg.ClusterConfigFile)
	mark, err := cluster.ReadAOFMark(identity)
	if err != nil {
		return fmt.Errorf("%s: %w", identity, err)
	}
	if mark == aofMark(cfg) {
		return nil
	}
	return fmt.Errorf("the append-only file in %s may be outdated: it is from an earlier version or another node, or this node has run without it. "+
		"Nothing was changed. If it is current, start once with --appendonly yes to load it. "+
		"If it is outdated, move that directory out of %s, because loading it would run finished jobs again", cfg.AOFDir(), cfg.Dir)
}

// saveAOFMark records whether this node keeps the append-only file of a configuration up to date from now on.
func (b *Broker) saveAOFMark(cfg *config.Config) error {
	if err := b.Identity.SetAOFMark(aofMark(cfg)); err != nil {
		return fmt.Errorf("recording whether the append-only file is current: %w; make dir writable, or free disk space", err)
	}
	return nil
}

// noteAOFSwitched is saveAOFMark for a node that runs, and goes on after an error.
func (b *Broker) noteAOFSwitched(cfg *config.Config) {
	if err := b.saveAOFMark(cfg); err != nil {
		b.Log.Error("the next start may misjudge the append-only file; set appendonly explicitly for that start", "error", err)
	}
}
