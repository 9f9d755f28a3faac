package config

import (
	"fmt"
	"os"
)

// A profile is a set of defaults. Only this file knows what it means: all other code reads the ordinary directives.
const (
	profileProduction = "production" // the defaults in the tables of directives
	profileDisque     = "disque"
)

// profiles has the defaults that each profile changes, by directive.
var profiles = map[string]map[string]func(*Config){
	profileDisque: {
		"cluster-require-majority": func(c *Config) { c.ClusterRequireMajority = "no" },
		"command-scope":            func(c *Config) { c.CommandScope = "node" },
		"default-backoff":          func(c *Config) { c.DefaultBackoff = Backoff{} },
		"default-onexpire":         func(c *Config) { c.DefaultOnExpire = "drop" },
	},
}

// profileEnv names the profile if no line or option does. It serves where the command line cannot be changed.
const profileEnv = "DISQO_PROFILE"

// readProfileEnv must be called after the last line or option.
func (l *loader) readProfileEnv() error {
	name := os.Getenv(profileEnv)
	if name == "" || l.isExplicit("profile") {
		return nil
	}
	if err := lookup("profile").parse(l.config, []string{name}); err != nil {
		return fmt.Errorf("the environment variable %s is '%s', but %w", profileEnv, excerpt(name), err)
	}
	return nil
}

// applyProfile gives the defaults of a profile to the directives that no line or option has set. Call it after the last of those, so
// that their order does not matter.
func (l *loader) applyProfile(profile string) {
	for name, setDefault := range profiles[profile] {
		if !l.isExplicit(name) {
			setDefault(l.config)
		}
	}
}

// isExplicit reports whether a line or an option has set a directive that is not repeatable.
func (l *loader) isExplicit(name string) bool {
	_, explicit := l.applied[lineKey{directive: name}]
	return explicit
}

// asksForAOF reports whether the user has asked for an append-only file, by its own directive or by naming the production profile.
func (l *loader) asksForAOF() bool {
	namesProfile := l.isExplicit("profile") || os.Getenv(profileEnv) != ""
	namesProduction := namesProfile && l.config.Profile == profileProduction
	return l.config.AppendOnly && (l.isExplicit("appendonly") || namesProduction)
}
