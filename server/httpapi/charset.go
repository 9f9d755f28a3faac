package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	utf16 "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// byteOrderMark is the invisible character that some editors put at the start of a file.
const byteOrderMark = "\ufeff"

// isJSON reports whether a Content-Type means JSON.
func isJSON(contentType string) bool {
	words := strings.FieldsFunc(strings.ToLower(contentType), func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`;,"'`, r) })
	if len(words) == 0 {
		return false
	}
	kind := words[0]
	return strings.HasPrefix(kind, "application/json") || kind == "application/x-json" || kind == "text/json" || kind == "text/x-json" || strings.HasSuffix(kind, "+json")
}

// readJSON reads at most limit bytes of JSON and returns it as UTF-8 without a byte order mark. Editors, PowerShell and
// spreadsheets send other encodings.
func readJSON(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	if e := r.Header.Get("Content-Encoding"); e != "" && !strings.EqualFold(e, "identity") {
		return nil, &problem{http.StatusUnsupportedMediaType, "ERR", fmt.Sprintf("the Content-Encoding %.20q is not supported; send the JSON uncompressed", e)}
	}
	raw, err := readBody(w, r, limit)
	if err != nil {
		return nil, err
	}
	return decodeJSON(raw, r.Header.Get("Content-Type"))
}

// convertJSONBody replaces the body of a request by the result of readJSON.
func convertJSONBody(w http.ResponseWriter, r *http.Request, limit int64) error {
	text, err := readJSON(w, r, limit)
	r.Body = io.NopCloser(bytes.NewReader(text))
	return err
}

// decodeJSON returns JSON as UTF-8 without a byte order mark. A mark overrides the charset of the Content-Type.
func decodeJSON(raw []byte, contentType string) ([]byte, error) {
	unmarked := encoding.Nop
	_, params, _ := mime.ParseMediaType(contentType)
	charset := strings.ToLower(strings.Trim(params["charset"], "' "))
	if !slices.Contains([]string{"", "utf-8", "utf8", "us-ascii", "ascii"}, charset) {
		var err error
		if unmarked, err = htmlindex.Get(charset); err != nil {
			return nil, badRequest("the charset %.40q of the Content-Type is not known; send the JSON as UTF-8", charset)
		}
	}
	text, err := decodeText(raw, unmarked)
	if err != nil {
		return nil, err
	}
	// JSON has no zero bytes, and begins with ASCII. Other encodings look like that if they are read with the wrong charset.
	misread := unmarked != encoding.Nop && len(text) > 0 && text[0] >= utf8.RuneSelf
	if misread || !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
		return nil, badRequest(`the JSON is not UTF-8; send it as UTF-8, or name its charset, as in "Content-Type: application/json; charset=windows-1252"`)
	}
	return text, nil
}

// decodeText converts a text to UTF-8 without byte order marks. unmarked is its encoding if it has no mark.
func decodeText(raw []byte, unmarked encoding.Encoding) ([]byte, error) {
	text, _, err := transform.Bytes(utf16.BOMOverride(unmarked.NewDecoder()), raw)
	replaced := bytes.Contains(text, []byte("\ufffd")) && !bytes.HasSuffix(raw, text) // a decoder writes that for invalid bytes
	if err != nil || replaced {
		return nil, badRequest("the text is not valid in the encoding that its charset or byte order mark names, or it has U+FFFD; send it as UTF-8")
	}
	return bytes.TrimLeft(text, byteOrderMark), nil
}

// isArray reports whether a text is probably a JSON array. It ignores invisible characters at the start, so that the
// parser can complain about them.
func isArray(text []byte) bool {
	text = bytes.TrimLeftFunc(text, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsGraphic(r) })
	return bytes.HasPrefix(text, []byte("["))
}

// syntaxError adds the line to an error of the package json. It also gives the code point of a wrong character, because a
// typographic quote looks almost right.
func syntaxError(text []byte, err error) error {
	wrong, ok := errors.AsType[*json.SyntaxError](err)
	if !ok || wrong.Offset < 1 || wrong.Offset > int64(len(text)) {
		return err
	}
	before := text[:wrong.Offset-1]
	line := 1 + bytes.Count(before, []byte("\n"))
	if r, _ := utf8.DecodeLastRune(text[:wrong.Offset]); r >= utf8.RuneSelf && r != utf8.RuneError {
		return fmt.Errorf("line %d: JSON has no %q (%U) here", line, r, r)
	}
	return fmt.Errorf("line %d: %w", line, err)
}
