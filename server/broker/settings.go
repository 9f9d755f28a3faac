package broker

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/disqo/disqo/cluster"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node"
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
	if policy, ok := node.ParsePolicy(new.AppendFsync); ok && old.AppendFsync != new.AppendFsync {
		if err := b.Node.SetPolicy(policy); err != nil {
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
	b.Node.SetReclaim(new.AutoAOFRewritePercentage, new.AutoAOFRewriteMinSize)
	b.Node.SetNoEviction(new.MaxMemoryPolicy == "noeviction")
	b.Node.SetRepair(time.Duration(new.ReplaceLostAfter)*time.Second, new.ReplaceRate)
	b.Node.SetMaxQueues(int64(new.MaxQueues))
	b.Node.SetDefaults(new.DefaultReplicate, new.DefaultSync)
	if old.MaxMemory != new.MaxMemory || old.ClientMemory() != new.ClientMemory() {
		b.Node.SetMaxMemory(new.MaxMemory)
		b.ClientMemory.SetLimit(new.ClientMemory())
		b.FitMemory(new, b.Node.Used())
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
	if err := b.Node.DeclareRules(cfg.Queue); err != nil {
		return fmt.Errorf("the directive queue: %w", err)
	}
	return nil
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
