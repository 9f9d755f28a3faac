package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	utf16 "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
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

// decodeJSON returns JSON as UTF-8 without a byte order mark. If the first bytes and the Content-Type name different
// encodings, the bytes count.
func decodeJSON(raw []byte, contentType string) ([]byte, error) {
	text, known, err := decodeUnicode(raw)
	if known || err != nil {
		return text, err
	}
	_, params, _ := mime.ParseMediaType(contentType)
	switch charset := strings.ToLower(strings.Trim(params["charset"], "' ")); charset {
	case "", "utf-8", "utf8", "us-ascii", "ascii":
	default:
		e, err := htmlindex.Get(charset)
		if err != nil {
			return nil, badRequest("the charset %.40q of the Content-Type is not known; send the JSON as UTF-8", charset)
		}
		return decodeText(raw, e, charset)
	}
	if !utf8.Valid(raw) {
		return nil, badRequest(`the JSON is not UTF-8; send it as UTF-8, or name its charset, as in "Content-Type: application/json; charset=windows-1252"`)
	}
	return raw, nil
}

// decodeUnicode converts a text to UTF-8 if its encoding is clear from the first bytes: from a byte order mark, or from
// the zero bytes of ASCII characters in UTF-16 or UTF-32. Otherwise known is false, and the text is returned unchanged.
func decodeUnicode(raw []byte) (text []byte, known bool, err error) {
	for _, f := range [...]struct {
		mark  string
		zeros string // which of the first bytes are zero: 0 is zero, x is not
		e     encoding.Encoding
		name  string
	}{
		{"\xff\xfe\x00\x00", "x000", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM), "UTF-32"},
		{"\x00\x00\xfe\xff", "000x", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM), "UTF-32"},
		{"\xff\xfe", "x0", utf16.UTF16(utf16.LittleEndian, utf16.IgnoreBOM), "UTF-16"},
		{"\xfe\xff", "0x", utf16.UTF16(utf16.BigEndian, utf16.IgnoreBOM), "UTF-16"},
	} {
		if bytes.HasPrefix(raw, []byte(f.mark)) || hasZeros(raw, f.zeros) {
			text, err = decodeText(raw, f.e, f.name)
			return text, true, err
		}
	}
	if bytes.HasPrefix(raw, []byte(byteOrderMark)) {
		text, err = decodeText(raw, encoding.Nop, "UTF-8")
		return text, true, err
	}
	return raw, false, nil
}

// hasZeros reports whether the text begins with zero bytes where the pattern has 0, and with other bytes where it has
// x.
func hasZeros(raw []byte, pattern string) bool {
	if len(raw) < len(pattern) {
		return false
	}
	for i := range pattern {
		if (raw[i] == 0) != (pattern[i] == '0') {
			return false
		}
	}
	return true
}

// decodeText converts a text to UTF-8 without byte order marks. Bytes that are invalid in the encoding are an error.
func decodeText(raw []byte, e encoding.Encoding, name string) ([]byte, error) {
	text, err := e.NewDecoder().Bytes(raw)
	if err == nil && bytes.ContainsRune(text, utf8.RuneError) { // the decoder may have replaced invalid bytes by this character
		var back []byte
		if back, err = e.NewEncoder().Bytes(text); err == nil && !bytes.Equal(back, raw) {
			err = errors.New("it was changed")
		}
	}
	if err != nil || !utf8.Valid(text) {
		return nil, badRequest("the text is not valid %s, as which it is marked; send it as UTF-8", name)
	}
	for bytes.HasPrefix(text, []byte(byteOrderMark)) {
		text = text[len(byteOrderMark):]
	}
	return text, nil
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
	var wrong *json.SyntaxError
	if !errors.As(err, &wrong) || wrong.Offset < 1 || wrong.Offset > int64(len(text)) {
		return err
	}
	before := text[:wrong.Offset-1]
	line := 1 + bytes.Count(before, []byte("\n"))
	if r, _ := utf8.DecodeLastRune(text[:wrong.Offset]); r >= utf8.RuneSelf && r != utf8.RuneError {
		return fmt.Errorf("line %d: JSON has no %q (%U) here", line, r, r)
	}
	return fmt.Errorf("line %d: %w", line, err)
}
