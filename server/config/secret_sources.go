package config

import (
	"errors"
	"os"
	"strings"
)

// secretSource is a place outside the configuration that has a secret. "requirepass-file PATH" works like a line "requirepass"
// with the contents of the file.
type secretSource struct {
	suffix, values, place string
	read                  func(name string, at position) (string, error)
}

var secretSources = []secretSource{
	{"-file", "path", "file", func(name string, at position) (string, error) { return readRegularFile(at.resolve(name)) }},
	{"-env", "name", "environment variable", func(name string, _ position) (string, error) { return os.Getenv(name), nil }},
}

// isPassword reports whether the directive's only value is a secret.
func (d *directive) isPassword() bool { return d.has(secret) && d.key == nil }

// lookupSource finds a directive. If the name is that of a password with the suffix of a source, it also returns the source.
func lookupSource(name string) (*directive, *secretSource) {
	for i, source := range secretSources {
		stem, ok := strings.CutSuffix(strings.ToLower(name), source.suffix)
		if d := lookup(stem); ok && d != nil && d.isPassword() {
			return d, &secretSources[i]
		}
	}
	return lookup(name), nil
}

// secret reads a secret. An empty one is an error, because it would switch the protection off.
func (s *secretSource) secret(args []string, at position) (string, error) {
	if len(args) != 1 {
		return "", errOneValue
	}
	text, err := s.read(args[0], at)
	text = trimLine(text)
	switch {
	case err != nil:
		return "", err
	case text == "":
		return "", errors.New("that " + s.place + " is missing or empty")
	case checkWord(text) != nil:
		return "", errors.New("that " + s.place + " must have one line of UTF-8 text, without invisible characters")
	}
	return text, nil
}

// sourceDocs describes the directives that read this one from a source.
func (d *directive) sourceDocs() (docs []Doc) {
	if !d.isPassword() {
		return nil
	}
	for _, s := range secretSources {
		docs = append(docs, Doc{Name: d.name + s.suffix, Values: s.values, Help: "read " + d.name + " from this " + s.place})
	}
	return docs
}

// followSecrets notes which secrets come from a source, after the configuration was loaded again. If a source has a new secret that
// is not in use yet, the old one still counts as that of the source. The caller holds the mutex.
func (s *Set) followSecrets(fresh *Set) {
	for name, value := range fresh.external {
		if old, ok := s.external[name]; ok && value != lookup(name).show(s.Get()) {
			fresh.external[name] = old
		}
	}
	s.external = fresh.external
}

// isExternal reports whether the current value of a directive is a secret from a source. The caller holds the mutex.
func (s *Set) isExternal(d *directive) bool {
	value, ok := s.external[d.name]
	return ok && value == d.show(s.Get())
}
