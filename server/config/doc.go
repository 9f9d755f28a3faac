// Package config has all settings of a node. For each directive it knows the name, type, bounds, default, and whether
// it can change while the node runs.
//
// Read in this order:
//
//	config.go             Config: the settings that the rest of the server uses
//	directive.go          a row of the tables of directives
//	directives_disque.go  the directives of Disque
//	directives_added.go   the directives that only Disqo has
//	codec.go              the types of values; codec_*.go has the less simple ones
//	set.go                Set: the current Config, CONFIG GET and CONFIG SET
//	load.go               the configuration file and the command line; line.go and unicode.go parse their text
//	profile.go            the defaults of "profile disque"
//	secret_sources.go     secrets from files and variables; redact.go keeps secrets out of errors
//	warnings.go           what loads, but is probably a mistake
//	reload.go             SIGHUP
//	rewrite.go            CONFIG REWRITE; replace.go replaces the file safely
//
// # Add a directive
//
//  1. Add a field to [Config], under the heading that it should have in the docs. Its name is that of the directive,
//     without dashes.
//  2. Add a row to addedDirectives.
//
// Then write it to the docs with "go test ./server/config -run Docs -update". Parsing, CONFIG GET, SET and REWRITE,
// reloading and "disqo --help" use the row.
//
// # Snapshots
//
// A Config never changes. A Set holds the current one. Get is one atomic load, so it can be called for every command.
// Update changes a copy, calls the hooks, and then makes the copy the current Config.
//
//	file, "-", --options ──Load──▶ Set ──Get──▶ *Config
//	                                ▲
//	CONFIG SET ──Update─────────────┘ a hook can refuse the change
//	CONFIG REWRITE ──Rewrite──▶ the same file; it was checked that it loads to the same values
//
// The package opens no sockets, logs or jobs, never changes the working directory, and prints nothing. It uses the disk
// only to read and rewrite configuration files, to read secrets, to check that "dir" exists, and
// to find out how much memory there is.
package config
