package broker

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/cluster"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/config/rules"
)

// Apply applies a new configuration to the running broker. It is called before the new configuration is used. If it
// returns an error, the old configuration stays. name is the changed directive, or "" if several have changed.
//
// To add a directive that can be changed at run time, add it to the tables of server/config. Also apply it here, unless
// the broker reads it from Config each time.
func (b *Broker) Apply(name string, old, new *config.Config) error {
	if old.Dir != new.Dir && old.AppendOnly {
		return errors.New("the append-only file is in the present directory; switch appendonly off first")
	}
	if (old.ClusterSecret == "") != (new.ClusterSecret == "") {
		return cluster.ErrSecret
	}
	if new.ClusterSecret == "" && new.ClusterSecretAlso != "" {
		return ErrSecondSecret
	}
	if old.AppendOnly != new.AppendOnly {
		if err := b.switchLog(new); err != nil {
			return err
		}
	}
	if policy, ok := aof.ParsePolicy(new.AppendFsync); ok && old.AppendFsync != new.AppendFsync {
		if err := b.Node.AOF.SetPolicy(policy); err != nil {
			return err
		}
	}
	if name == "" {
		if err := b.declareQueues(new); err != nil {
			return err
		}
	}
	// The secrets come last, so that a refused change never leaves one in use that the configuration does not have.
	if old.ClusterSecret != new.ClusterSecret || old.ClusterSecretAlso != new.ClusterSecretAlso {
		if err := b.Cluster.SetSecrets(new.ClusterSecret, new.ClusterSecretAlso); err != nil {
			return err
		}
	}
	b.Node.AOF.SetReclaim(new.AutoAOFRewritePercentage, new.AutoAOFRewriteMinSize)
	b.Node.Shards.SetNoEviction(new.MaxMemoryPolicy == "noeviction")
	b.Node.Recovery.SetRepair(time.Duration(new.ReplaceLostAfter)*time.Second, new.ReplaceRate)
	b.Node.Peers.SetRule(majorityRules[new.ClusterRequireMajority])
	b.Node.Shards.SetMaxQueues(int64(new.MaxQueues))
	b.Node.Shards.SetPolicy(new.JobPolicy())
	b.Node.Queues.SetDefaults(new.DefaultReplicate, new.DefaultSync)
	b.ClientMemory.setRange(new.LeastClientMemory(), new.ClientMemory())
	if old.MaxMemory != new.MaxMemory || old.ClientMemory() != new.ClientMemory() {
		b.Node.Shards.SetMaxMemory(new.MaxMemory)
		b.FitMemory(new, b.Node.Shards.Used())
	}
	if b.level != nil {
		b.level.Set(LogLevel(new.LogLevel))
	}
	switch name {
	case "": // the caller logs it
	case "requirepass":
		b.Log.Info("the password was changed")
	case "user":
		b.Log.Info("the users were changed", "users", len(new.User.All()))
	default:
		b.Log.Info("configuration changed", "directive", name)
	}
	return nil
}

// declareQueues gives the cluster the settings of the directive queue.
func (b *Broker) declareQueues(cfg *config.Config) error {
	if err := b.Node.Rules.Declare(cfg.Queue); err != nil {
		return fmt.Errorf("the directive queue: %w", err)
	}
	patterns := make([]string, len(cfg.Queue))
	for i := range patterns {
		patterns[i] = cfg.Queue[i].Pattern
	}
	b.warnOfHidden(patterns)
	return nil
}

// hiddenLogged is how many patterns that hide settings the log names for one change. The dashboard shows all.
const hiddenLogged = 20

// WarnOfPatterns logs where the settings of some patterns may not apply as their author expects.
func (b *Broker) WarnOfPatterns(patterns ...string) {
	book := b.Node.Rules.Book()
	for _, p := range patterns {
		if rules.HasBrackets(p) && !book.MeansClasses(p) {
			b.Log.Warn("the brackets of a pattern are literal, as in version 0.3; to make [a-c] a range, send QUNSET and QSET as a user with ~*",
				"pattern", p)
		}
	}
	b.warnOfHidden(patterns)
}

// warnOfHidden logs which settings some patterns hide, and which of their own are hidden.
func (b *Broker) warnOfHidden(patterns []string) {
	hidden := b.Node.Rules.Book().HiddenAround(patterns...)
	for _, h := range hidden[:min(len(hidden), hiddenLogged)] {
		b.Log.Warn("a pattern hides settings of a wider one; repeat those that its queues need",
			"pattern", h.By, "wider", h.Of, "hidden", strings.Join(h.Words(), " "), "patterns", len(hidden))
	}
}

// LogLevel returns the level for a value of loglevel.
func LogLevel(name string) slog.Level {
	switch name {
	case "debug", "verbose":
		return slog.LevelDebug
	case "warning":
		return slog.LevelWarn
	}
	return slog.LevelInfo
}
