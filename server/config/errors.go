package config

import (
	"errors"
	"fmt"
)

// ErrNoFile is returned by Rewrite if the node was started without a configuration file, or with one from standard
// input.
var ErrNoFile = errors.New("the server is running without a config file")

// UnknownError says that there is no such directive. Update also returns it for directives that CONFIG SET cannot
// change.
type UnknownError struct {
	Name    string // as the user typed it
	Nearest string // a directive with a similar name; "" = none
}

func (e *UnknownError) Error() string {
	if e.Nearest != "" {
		return fmt.Sprintf("unknown directive '%s', did you mean '%s'?", excerpt(e.Name), e.Nearest)
	}
	return fmt.Sprintf("unknown directive '%s'", excerpt(e.Name))
}

// InvalidError says that the value of a directive is invalid.
type InvalidError struct {
	Name  string // as the user typed it
	Value string // all values, separated by spaces; a secret is left out
	Why   string // what is wrong and what is allowed; for dir, the error of the system
	Err   error  // the cause
}

func (e *InvalidError) Error() string {
	return fmt.Sprintf("invalid value for '%s': %s", excerpt(e.Name), e.Why)
}

// Unwrap returns the cause, so that errors.Is finds errors such as fs.ErrNotExist.
func (e *InvalidError) Unwrap() error { return e.Err }

// SourceError adds the position in the file or command line to an error.
type SourceError struct {
	Where string // "path:line" or "command line"
	Text  string // the line or option; shortened, and without its value if that is a secret
	Err   error
	Hint  string // the likely mistake; "" = none
}

func (e *SourceError) Error() string {
	why := e.Err.Error()
	if invalid, ok := e.Err.(*InvalidError); ok {
		why = invalid.Why // Text has the name and the value already
	}
	if e.Hint != "" {
		why += "; " + e.Hint
	}
	// Errors of the system contain paths, which may have unprintable characters.
	return fmt.Sprintf("%s: '%s': %s", e.Where, e.Text, replaceUnprintable(why))
}

// Unwrap returns the error without its position.
func (e *SourceError) Unwrap() error { return e.Err }
