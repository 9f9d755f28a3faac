package broker

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/disqo/disqo/server/config"
)

// enqueuedOnceFile is a file in the data directory. It exists if aof-enqueue-jobs-once was executed, but could not be
// removed from the configuration file. It contains the name of the newest file of the AOF.
const enqueuedOnceFile = "aof-enqueued-once"

// finishEnqueueOnce removes aof-enqueue-jobs-once from the configuration and its file. If the file cannot be written,
// the broker starts anyway. It then writes enqueuedOnceFile, so that the next start does not queue the jobs again.
func (b *Broker) finishEnqueueOnce() error {
	if err := b.Config.Update("aof-enqueue-jobs-once", "no"); err != nil {
		return err
	}
	err := b.Config.Rewrite()
	if err == nil || errors.Is(err, config.ErrNoFile) {
		return nil
	}
	cfg := b.Config.Get()
	note := cfg.Path(enqueuedOnceFile)
	b.Log.Warn("aof-enqueue-jobs-once was carried out, but could not be taken out of the configuration file: remove it there. "+
		"The next start does not do it again, as the note says", "file", b.Config.File(), "note", note, "error", err)
	if err := os.WriteFile(note, []byte(newestLogFile(cfg)), 0o600); err != nil {
		b.Log.Warn("the note could not be written: the next start does it again; remove aof-enqueue-jobs-once from the configuration",
			"note", note, "error", err)
	}
	return nil
}

// SkipRepeatedEnqueue removes aof-enqueue-jobs-once from the configuration if an earlier start has executed it. It
// returns the new configuration. If appendonly is no and the AOF has a newer file, the directive is executed again.
// When the directive is no longer in the configuration, enqueuedOnceFile is removed.
func (b *Broker) SkipRepeatedEnqueue(cfg *config.Config) (*config.Config, error) {
	note := cfg.Path(enqueuedOnceFile)
	done, err := os.ReadFile(note)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return cfg, nil
	case err != nil:
		return nil, err
	case !cfg.AOFEnqueueJobsOnce:
		return cfg, os.Remove(note)
	case !cfg.AppendOnly && string(done) != newestLogFile(cfg):
		return cfg, nil
	}
	b.Log.Warn("aof-enqueue-jobs-once was carried out at an earlier start and is not done again: remove it from the configuration, "+
		"or remove the note to have it done again", "note", note)
	err = b.Config.Update("aof-enqueue-jobs-once", "no")
	return b.Config.Get(), err
}

// newestLogFile returns the name of the newest file of the append-only file, "" if there is none.
func newestLogFile(cfg *config.Config) string {
	newest := ""
	files, _ := os.ReadDir(cfg.AOFDir()) // sorted by name, which is a number
	for _, f := range files {
		if filepath.Ext(f.Name()) == ".aof" {
			newest = f.Name()
		}
	}
	return newest
}
