package config

import (
	"slices"
	"strings"
)

// includeName is a directive that is not a setting: the loader reads another file. So it is not in the tables.
const includeName = "include"

// flags say how users can see and change a directive.
type flags uint

const (
	readable   flags = 1 << iota // CONFIG GET shows it
	settable                     // CONFIG SET changes it
	secret                       // errors about a file or option do not show its value
	noEffect                     // accepted for compatibility, has no effect
	reloadable                   // Reload changes it, although CONFIG SET does not
)

// directive is one row of the tables in directives_disque.go and directives_added.go.
type directive struct {
	name  string // lower case
	flags flags
	codec // converts the text to a field of Config and back
	help  string
}

// has reports whether all flags in f are set.
func (d *directive) has(f flags) bool { return d.flags&f == f }

// apply parses args into c. name is what the user typed, for the error. The error is always an *InvalidError. On error,
// c is unchanged.
func (d *directive) apply(c *Config, name string, args []string) error {
	if err := d.parse(c, args); err != nil {
		value := strings.Join(args, " ")
		if d.has(secret) {
			value = hidden
		}
		return &InvalidError{Name: name, Value: value, Why: err.Error(), Err: err}
	}
	return nil
}

// fileLines returns the lines of the directive in a configuration file. Repeatable directives can have none or several.
func (d *directive) fileLines(c *Config) []string {
	var lines []string
	for _, e := range d.entries(c) {
		lines = append(lines, d.line(e))
	}
	return lines
}

// line returns one entry as a line of a configuration file.
func (d *directive) line(e entry) string {
	return d.name + " " + joinArgs(e.args)
}

// table has all directives, in the order of CONFIG GET.
var table = slices.Concat(disqueDirectives, addedDirectives)

// aliases are other names of directives, which Redis uses. They work like the directive's own name. CONFIG REWRITE
// replaces them by it.
var aliases = []struct{ alias, name string }{
	{"cluster-announce-ip", "advertise-addr"},
	{"cluster-announce-port", "advertise-port"},
	{"cluster-announce-bus-port", "advertise-bus-port"},
}

// byName has the directives by their lower-case names and aliases.
var byName = func() map[string]*directive {
	m := make(map[string]*directive, len(table)+len(aliases))
	for i := range table {
		m[table[i].name] = &table[i]
	}
	for _, a := range aliases {
		m[a.alias] = m[a.name]
	}
	return m
}()

// lookup returns the directive with this name or alias, in any case, or nil.
func lookup(name string) *directive { return byName[strings.ToLower(name)] }

// Doc describes a directive for users.
type Doc struct {
	Name     string
	Alias    string   // another name; "" = none
	Default  string   // as in a configuration file; "" = not set
	Values   string   // unit and bounds, or the allowed words
	Words    []string // the allowed words; nil if other values are allowed. Must not be modified.
	Help     string   // one line
	Settable bool     // CONFIG SET can change it
	NoEffect bool     // accepted only for compatibility
}

// Directives describes all directives, sorted by name.
func Directives() []Doc {
	docs := []Doc{{Name: includeName, Values: "path", Help: "read another file here, or all that match a glob. A relative path starts at this file, or else at the working directory"}}
	defaults := Default()
	defaults.Dir = "."
	// The docs must not depend on this machine's memory.
	defaults.ClientOutputBufferLimit.Hard = standardOutputLimit
	for i := range table {
		doc := table[i].doc(defaults)
		if doc.Name == "maxmemory" {
			doc.Default = "" // its help says how it is found
		}
		docs = append(docs, doc)
		docs = append(docs, table[i].sourceDocs()...)
	}
	slices.SortFunc(docs, func(a, b Doc) int { return strings.Compare(a.Name, b.Name) })
	return docs
}

func (d *directive) doc(defaults *Config) Doc {
	help := d.help
	if d.has(noEffect) {
		help += "; accepted for compatibility, no effect"
	}
	var alias string
	for _, a := range aliases {
		if a.name == d.name {
			alias = a.alias
			help += "; also called " + alias
		}
	}
	var def string
	if entries := d.entries(defaults); len(entries) > 0 && !slices.Equal(entries[0].args, []string{""}) {
		def = joinArgs(entries[0].args)
	}
	return Doc{Name: d.name, Alias: alias, Default: def, Values: d.values, Words: d.words, Help: help, Settable: d.has(settable), NoEffect: d.has(noEffect)}
}
