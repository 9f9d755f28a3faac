package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

const (
	fileBytesMax    = 1 << 20 // a configuration file is read into memory as a whole
	includeDepthMax = 16      // levels of files that include other files
	includesMax     = 256     // included files in total; the limit of levels alone would allow 2^16
)

// Load reads the configuration of a node. args is os.Args[1:] and has the form `[file | -] [--directive value ...]`.
// "-" reads standard input. An option replaces earlier values of its directive, which are then not checked.
// The values of an option are all arguments before the next one that starts with "--". "--directive=value" and
// "--directive value" in one argument work too.
//
// An error about a line or an option is a *SourceError, which has the position.
func Load(args []string) (*Set, error) { return load(args, os.Stdin) }

func load(args []string, stdin io.Reader) (*Set, error) {
	source := ""
	hasSource := len(args) > 0 && !strings.HasPrefix(args[0], "--")
	rest := args
	if hasSource {
		source = args[0]
		rest = args[1:]
	}
	l := newLoader()
	options := splitOptions(rest)
	for _, o := range options {
		if d, _ := lookupSource(o.words[0]); d != nil {
			l.optionsLeft[d]++
		}
	}
	var file string
	var err error
	if source == "-" {
		err = l.standardInput(stdin)
	} else if hasSource {
		file, err = l.mainFile(source)
	}
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 && !strings.HasPrefix(rest[0], "--") {
		return nil, fmt.Errorf("command line: %w", unexpectedArgument(rest[0]))
	}
	if err := cmp.Or(l.applyOptions(options), l.readProfileEnv()); err != nil {
		return nil, err
	}
	l.applyProfile(l.config.Profile)
	s := New(l.config)
	s.file = file
	s.args = args
	s.asksAOF = l.asksForAOF()
	s.warnings = l.warnings()
	s.external = l.external
	return s, nil
}

// loader applies the text of files and options to a Config.
type loader struct {
	config   *Config
	includes int // files included so far

	optionsLeft map[*directive]int // how many options for a directive are still to be applied

	applied  map[lineKey]appliedLine // the last line for each setting
	lost     []string                // warnings about lines that later ones have replaced
	external map[string]string       // by directive: the secrets that come from a file or a variable
}

func newLoader() *loader {
	return &loader{config: Default(), optionsLeft: map[*directive]int{}, applied: map[lineKey]appliedLine{}, external: map[string]string{}}
}

// position says where a directive is written. The zero value is the command line.
type position struct {
	file  string
	line  int
	depth int // 0 for the main file, and one more for each level of includes
}

func (p position) String() string {
	if p.file == "" {
		return "command line"
	}
	return fmt.Sprintf("%s:%d", p.file, p.line)
}

// resolve returns the path for a name that is written here. A relative one starts at the directory of the file. If nothing is
// found there, it starts at the working directory, as in Disque.
func (p position) resolve(name string) string {
	if beside := filepath.Join(filepath.Dir(p.file), name); !filepath.IsAbs(name) && len(filesOf(beside)) > 0 {
		return beside
	}
	return name
}

// filesOf returns the file with a path, or else the files that match it as a glob, sorted.
func filesOf(path string) []string {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return []string{path}
	}
	files, _ := filepath.Glob(path) // a malformed glob matches nothing
	return files
}

// standardInput loads a configuration from a stream.
func (l *loader) standardInput(stdin io.Reader) error {
	text, err := readAll(stdin)
	if err != nil {
		return fmt.Errorf("reading the configuration from standard input: %w", err)
	}
	return l.applyText("<stdin>", text, 0)
}

// mainFile loads the file named on the command line and returns its absolute path.
func (l *loader) mainFile(name string) (string, error) {
	file, err := filepath.Abs(name)
	if err != nil {
		return "", fmt.Errorf("config file '%s': %w", name, err)
	}
	text, err := ReadFile(file)
	if err != nil {
		if option, ok := cutTypographicDash(name); ok {
			err = fmt.Errorf(dashMessage, withoutSecret(option))
		} else if embeddedSecret.MatchString(name) {
			err = unexpectedArgument(name)
		}
		return "", fmt.Errorf("can't read the config file: %w", err)
	}
	return file, l.applyText(file, text, 0)
}

// applyText applies the lines of a file. depth is 0 for the main file, and one more for each level of includes.
func (l *loader) applyText(file, text string, depth int) error {
	n := 0
	for line := range strings.SplitSeq(text, "\n") {
		n++
		if isComment(line) {
			continue
		}
		at := position{file, n, depth}
		if err := l.applyLine(line, at); err != nil {
			return &SourceError{Where: at.String(), Text: shownLine(line), Err: err, Hint: hintFor(line)}
		}
	}
	return nil
}

// applyLine applies a line that is not a comment.
func (l *loader) applyLine(line string, at position) error {
	args, err := splitDirective(line)
	if err != nil {
		return err
	}
	return l.applyDirective(args[0], args[1:], at)
}

// option is an option of the form `--directive value ...`.
type option struct {
	words []string // the name and the values
	err   error    // why they could not be split
}

// splitOptions returns the options among the arguments.
func splitOptions(args []string) (options []option) {
	for i, arg := range args {
		if !strings.HasPrefix(arg, "--") {
			continue
		}
		end := i + 1
		for end < len(args) && !strings.HasPrefix(args[end], "--") {
			end++
		}
		words, err := splitOption(arg[2:], args[i+1:end])
		options = append(options, option{words, cmp.Or(checkOptions(words), err)})
	}
	return options
}

func (l *loader) applyOptions(options []option) error {
	for _, o := range options {
		if d, _ := lookupSource(o.words[0]); d != nil {
			l.optionsLeft[d]--
		}
		err := o.err
		if err == nil {
			err = l.applyDirective(o.words[0], o.words[1:], position{})
		}
		if err != nil {
			line := joinArgs(o.words)
			return &SourceError{Where: position{}.String(), Text: "--" + shownLine(line), Err: err, Hint: hintFor(line)}
		}
	}
	return nil
}

func unexpectedArgument(arg string) error {
	return fmt.Errorf("unexpected argument '%s', an option starts with --", withoutSecret(arg))
}

// splitOption returns the name and the values of an option, even with an error. In first, the text after "name=" is one value, and
// that after "name " is read like a line of a file, as in Redis.
func splitOption(first string, rest []string) (words []string, err error) {
	name := first
	var values []string
	switch i := strings.IndexAny(first, "= \t"); {
	case i < 0:
	case first[i] == '=':
		name = first[:i]
		values = []string{first[i+1:]}
	default:
		name = first[:i]
		values, err = splitValues(name, first[i:])
	}
	values = append(values, rest...)
	if d := lookup(name); err == nil && d != nil && d.key != nil && len(values) == 1 && strings.Contains(values[0], " ") {
		values, err = splitValues(name, values[0]) // repeatable directives take several words
	}
	return append([]string{name}, values...), err
}

// applyDirective applies a directive.
func (l *loader) applyDirective(name string, args []string, at position) error {
	if strings.EqualFold(name, includeName) {
		return l.include(args, at)
	}
	d, source := lookupSource(name)
	if d == nil {
		return unknownDirective(name)
	}
	if d.key == nil && l.optionsLeft[d] > 0 { // it may name a path or a secret that only another machine has
		l.remember(d, appliedLine{at, args})
		return nil
	}
	if source != nil {
		value, err := source.secret(args, at)
		if err != nil {
			return err
		}
		args = []string{value}
	}
	if err := d.apply(l.config, name, args); err != nil {
		return err
	}
	delete(l.external, d.name)
	if source != nil {
		l.external[d.name] = args[0]
	}
	l.remember(d, appliedLine{at, args})
	return nil
}

// include applies other files at the position of the include line. As in Redis, a glob may match no file.
func (l *loader) include(args []string, at position) error {
	if len(args) != 1 || args[0] == "" {
		return errors.New("takes the path of one file")
	}
	if err := checkPath(args[0]); err != nil {
		return err
	}
	if at.depth == includeDepthMax {
		return fmt.Errorf("files include each other more than %d deep", includeDepthMax)
	}
	files := []string{at.resolve(args[0])}
	if strings.ContainsAny(args[0], "*?[") {
		files = filesOf(files[0])
	}
	for _, file := range files {
		if strings.HasPrefix(filepath.Base(file), ".") && !strings.HasPrefix(filepath.Base(args[0]), ".") {
			continue // a glob leaves out hidden files, such as those of editors
		}
		l.includes++
		if l.includes > includesMax {
			return fmt.Errorf("more than %d files are included", includesMax)
		}
		text, err := readRegularFile(file)
		if err == nil {
			err = l.applyText(file, text, at.depth+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readRegularFile returns the text of a file. It refuses pipes and devices, which could block forever.
func readRegularFile(file string) (string, error) {
	info, err := os.Stat(file)
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file", excerpt(file))
	}
	return ReadFile(file)
}

// ReadFile reads a text file that ReplaceFile has written, or a user. It may have at most 1 MiB.
func ReadFile(file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := readAll(f)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	return text, nil
}

// readAll reads at most fileBytesMax bytes of text.
func readAll(r io.Reader) (string, error) {
	raw, err := io.ReadAll(io.LimitReader(r, fileBytesMax+1))
	if err == nil && len(raw) > fileBytesMax {
		err = fmt.Errorf("longer than %d bytes", fileBytesMax)
	}
	return decode(recoverUpdate(raw)), err
}
