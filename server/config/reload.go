package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrStdin is returned by Reload if the configuration came from standard input.
var ErrStdin = errors.New("the configuration came from standard input, which cannot be read again")

// Reloaded has the names of the directives that differed in a reload.
type Reloaded struct {
	Changed     []string
	NeedRestart []string // they change only with a restart
	Kept        []string // they protect jobs or the cluster, and a reload does not give that up: see keeps
}

// Reload reads the file and the options of Load again. It applies all directives that can change while the node runs,
// or none. Changes by CONFIG SET are lost if CONFIG REWRITE did not save them, except those that it keeps.
//
// Before that, check decides whether a node could start with the new configuration. hasLog reports whether its
// directory has an append-only file. Errors are those of Load, check and the hooks, or ErrStdin.
func (s *Set) Reload(check func(*Config) error, hasLog func(*Config) bool) (r Reloaded, err error) {
	if len(s.args) > 0 && s.args[0] == "-" {
		return r, ErrStdin
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	fresh, err := load(s.args, strings.NewReader(""))
	if err != nil {
		return r, err
	}
	running := s.Get()
	want := fresh.Get()
	if err := check(want); err != nil {
		return r, err
	}
	err = s.applyLocked("", func(c *Config) error {
		for i := range table {
			d := &table[i]
			switch {
			case slices.Equal(d.fileLines(want), d.fileLines(c)):
			case !d.has(settable) && !d.has(reloadable):
				r.NeedRestart = append(r.NeedRestart, d.name)
			case s.keeps(d.name, running, want, hasLog):
				r.Kept = append(r.Kept, d.name)
			default:
				r.Changed = append(r.Changed, d.name)
				if err := d.copy(c, want); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return Reloaded{}, err
	}
	s.read = want
	s.warnings = fresh.warnings
	s.followSecrets(fresh)
	return r, nil
}

// fsyncByStrength has the values of appendfsync, the weakest first.
var fsyncByStrength = []string{"no", "everysec", "auto", "always"}

// keeps reports whether a reload leaves a directive as it is, although want has another value. Programs such as
// logrotate cause reloads that nobody watches. So a reload never deletes an append-only file. And it makes syncing weaker,
// lowers the limit at which jobs are evicted, or brings back a secret, only if somebody has edited that directive.
func (s *Set) keeps(name string, running, want *Config, hasLog func(*Config) bool) bool {
	switch name {
	case "appendonly": // switching it off deletes the files, and switching it on replaces them
		return running.AppendOnly || hasLog(want)
	case "dir":
		return running.AppendOnly
	case "appendfsync":
		weaker := slices.Index(fsyncByStrength, want.AppendFsync) < slices.Index(fsyncByStrength, running.AppendFsync)
		return running.AppendOnly && weaker && want.AppendFsync == s.read.AppendFsync
	case "maxmemory":
		lower := want.MaxMemory > 0 && (running.MaxMemory == 0 || want.MaxMemory < running.MaxMemory)
		return lower && want.MaxMemory == s.read.MaxMemory
	case "cluster-secret", "cluster-secret-also":
		edited := want.ClusterSecret != s.read.ClusterSecret || want.ClusterSecretAlso != s.read.ClusterSecretAlso
		onlyRetires := want.ClusterSecret == running.ClusterSecret && want.ClusterSecretAlso == ""
		return !edited && !onlyRetires
	}
	return false
}

// copy sets the directive in c to its value in from.
func (d *directive) copy(c, from *Config) error {
	d.reset(c)
	for _, e := range d.entries(from) {
		if err := d.apply(c, d.name, e.args); err != nil {
			return fmt.Errorf("%s: %w", d.name, err)
		}
	}
	return nil
}
