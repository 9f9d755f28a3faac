package config

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	encoding "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// This file reads text that comes from editors, word processors and web pages. If the meaning is clear, the text is
// accepted. Otherwise an error names the character.

// lineEnds converts the line ends of Windows, old Macs, mainframes and word processors.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u0085", "\n", "\u2028", "\n", "\u2029", "\n")

// typographicQuotes are characters that editors insert instead of " and '.
const typographicQuotes = "“”„‟«»‹›‘’‚‛′″"

// typographicDashes are characters that editors insert instead of - and --.
const typographicDashes = "‐‑‒–—―−"

const dashMessage = "begins with a typographic dash: type --%s"

var (
	errNotUTF8     = errors.New(`is not UTF-8 text: save the file as UTF-8, or write the bytes that are meant as "\xHH"`)
	errZeroByte    = errors.New(`has the invisible character U+0000: save the file as UTF-8, or write "\x00" if it is meant`)
	errTypographic = errors.New(`has typographic quotes: type " or ' instead`)
)

// decode returns the text of a file, without byte order mark and with \n as line end. The file is UTF-8, unless its mark says
// UTF-16. Invalid UTF-8 stays as it is, and invalid UTF-16 becomes U+FFFD. checkWord refuses both, so only comments can have them.
func decode(raw []byte) string {
	text, _, _ := transform.Bytes(encoding.BOMOverride(transform.Nop), raw) // it has no errors
	return lineEnds.Replace(string(text))
}

// trimLine removes white space and invisible characters at both ends of a line.
func trimLine(line string) string {
	return strings.TrimFunc(line, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
}

// checkWord returns an error if the user sees something else in the word than the program reads.
func checkWord(raw string) error {
	if strings.ContainsRune(raw, utf8.RuneError) {
		return errNotUTF8
	}
	if strings.Contains(raw, "\x00") { // as in UTF-32, or UTF-16 without a byte order mark
		return errZeroByte
	}
	if r, ok := findInvisible(raw); ok {
		return fmt.Errorf(`has the invisible character %U: remove it, or write "%s" if it is meant`, r, escape(string(r)))
	}
	return nil
}

// findInvisible returns the first character that is invisible, or that looks like a space but is not one.
func findInvisible(s string) (rune, bool) {
	before := rune(0)
	for _, r := range s {
		// Some scripts and emoji need zero-width joiners.
		joins := (r == '\u200c' || r == '\u200d') && before > unicode.MaxASCII
		if r != ' ' && r != '\t' && !joins && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Z) {
			return r, true
		}
		before = r
	}
	return 0, false
}

// hasTypographicQuotes reports whether a word begins or ends with a typographic quote.
func hasTypographicQuotes(word string) bool {
	first, _ := utf8.DecodeRuneInString(word)
	last, _ := utf8.DecodeLastRuneInString(word)
	return strings.ContainsRune(typographicQuotes, first) || strings.ContainsRune(typographicQuotes, last)
}

// cutTypographicDash returns the text after a typographic dash. ok is false if arg does not begin with one.
func cutTypographicDash(arg string) (name string, ok bool) {
	first, _ := utf8.DecodeRuneInString(arg)
	return strings.TrimLeft(arg, typographicDashes+"-"), strings.ContainsRune(typographicDashes, first)
}

// checkOptions returns an error if an argument of the command line is not what the user sees. This happens with text
// from web pages, and with scripts that have the line ends of Windows.
func checkOptions(args []string) error {
	for _, arg := range args {
		if name, ok := cutTypographicDash(arg); ok && lookup(name) != nil {
			return fmt.Errorf(dashMessage, name)
		}
		if r, ok := findInvisible(arg); ok {
			return fmt.Errorf(`has the invisible character %U: type it anew, or write "%s" in a configuration file if it is meant`, r, escape(string(r)))
		}
		if hasTypographicQuotes(arg) {
			return errTypographic
		}
	}
	return nil
}
