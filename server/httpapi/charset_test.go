package httpapi_test

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

// encodeUTF16 returns a text in UTF-16, little-endian as in Windows, without a byte order mark.
func encodeUTF16(text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = binary.LittleEndian.AppendUint16(b, unit)
	}
	return string(b)
}

// encodeUTF32 returns a text in UTF-32, big-endian.
func encodeUTF32(text string) string {
	var b []byte
	for _, r := range text {
		b = binary.BigEndian.AppendUint32(b, uint32(r))
	}
	return string(b)
}

// A batch is accepted in every encoding and with every form of Content-Type that clients use for JSON.
func TestJSONEncodings(t *testing.T) {
	t.Parallel()
	s := start(t)
	const clean = "[\"one\",\r\n\"zwölf €\"]"
	for _, test := range []struct{ contentType, body string }{
		{"application/json", clean},
		{"application/json", "\ufeff" + clean},
		{"application/json", "\ufeff\ufeff" + clean},
		{"application/json", strings.Repeat(" ", 100) + clean},
		{"application/json", encodeUTF16("\ufeff" + clean)},
		{"application/json; charset=utf-8", encodeUTF16("\ufeff" + clean)},
		{"application/json; charset=utf-16", encodeUTF16(clean)},
		{"application/json; charset=windows-1252", "[\"one\",\"zw\xf6lf \x80\"]"},
		{"application/json;charset=\"ISO-8859-1\"", "[\"one\",\"zw\xf6lf \x80\"]"},
		{"application/json; charset=us-ascii", clean},
		{"Application/JSON", clean},
		{" application/json ;charset=UTF-8;", clean},
		{"'application/json'", clean},
		{"application/vnd.x+json", clean},
		{"text/json", clean},
	} {
		code, answer := s.send("POST", "/v1/queues/q/jobs", test.contentType, test.body)
		require.Equal(t, 201, code, "%s %q: %v", test.contentType, test.body, answer)
		require.Len(t, answer, 2, "%s %q", test.contentType, test.body)
		got := s.must(200, "POST", "/v1/queues/q/jobs:get?count=9", "").([]any)
		require.Equal(t, []any{"one", "zwölf €"}, []any{field(got[0], "body"), field(got[1], "body")}, "%s %q", test.contentType, test.body)
		ack := fmt.Sprintf(`{"ack":[%q,%q]}`, field(got[0], "id"), field(got[1], "id"))
		for _, text := range []string{"\ufeff" + ack, encodeUTF16("\ufeff" + ack)} {
			code, answer = s.send("POST", "/v1/jobs:ack", "", text)
			require.Equal(t, 200, code, "%v", answer)
		}
	}
	require.Equal(t, "0", s.c.Info("jobs", "registered_jobs"))
}

// JSON that is not an array is one job, converted to UTF-8. If the Content-Type is not JSON, the body does not change.
func TestOneJobOfJSON(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, test := range []struct{ contentType, body, want string }{
		{"application/json", " {\"a\":1}\n", " {\"a\":1}\n"},
		{"application/json", encodeUTF16("\ufeff{\"a\":\"é\"}"), "{\"a\":\"é\"}"},
		{"application/json", "hello", "hello"},
		{"application/json", "\ufeff\"\ufffd\"", "\"\ufffd\""},
		{"text/plain; charset=utf-8", "\ufeff[\"a\"]", "\ufeff[\"a\"]"},
		{"application/x-ndjson", "[1]\n[2]\n", "[1]\n[2]\n"},
		{"", encodeUTF16("ab"), "a\x00b\x00"},
	} {
		code, answer := s.send("POST", "/v1/queues/q/jobs", test.contentType, test.body)
		require.Equal(t, 201, code, answer)
		require.Equal(t, test.want, field(s.must(200, "POST", "/v1/queues/q/jobs:get", "").([]any)[0], "body"), "%s %q", test.contentType, test.body)
	}
}

// For JSON that cannot be read, the error has the reason, and no job is added.
func TestInvalidJSON(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, test := range []struct{ contentType, body, want string }{
		{"application/json", "{\"a\":\"\xe9\"}", "the JSON is not UTF-8; send it as UTF-8, or name its charset"},
		{"application/json; charset=klingon", "[]", `the charset "klingon" of the Content-Type is not known`},
		{"application/json", encodeUTF16("\ufeff[\"a\"]") + "x", "not valid in the encoding"},
		{"application/json", encodeUTF16("\ufeff\"") + "\x00\xd8" + encodeUTF16("a\""), "not valid in the encoding"},
		{"application/json", encodeUTF16("{}"), "the JSON is not UTF-8"},
		{"application/json", encodeUTF32("{}"), "the JSON is not UTF-8"},
		{"application/json; charset=utf-16", "\x00{\x00}", "the JSON is not UTF-8"},
		{"application/json", `["\ufffd\ud800"]`, "job 0 of the batch: no text, and no object with body, encoding and group: it is no Unicode text"},
		{"application/json", `["a",{"body":"\ud800"}]`, `"body": it is no Unicode text`},
		{"application/json", `[{"bdy":"a"}]`, `"bdy": there is no such field`},
		{"application/json", `[{"body":1}]`, `"body": it has the wrong type`},
		{"application/json", `[{"body":"a","body":"b"}]`, `duplicate object member name "body"`},
		{"application/json", "\ufeff[\"\xff\"]", "the JSON is not UTF-8"},
		{"application/json; charset=shift_jis", "[\"\x81\"]", "not valid in the encoding"},
		{"application/json", "[“a”]", "line 1: JSON has no '“' (U+201C) here"},
		{"application/json", "[\"a\",\n\u00a0\"b\"]", `line 2: JSON has no '\u00a0' (U+00A0) here`},
		{"application/json", "\u200b[\"a\"]", `line 1: JSON has no '\u200b' (U+200B) here`},
		{"application/json", "[\"a\",]", "line 1: invalid character ']'"},
	} {
		code, answer := s.send("POST", "/v1/queues/q/jobs", test.contentType, test.body)
		require.Equal(t, 400, code, "%s %q", test.contentType, test.body)
		require.Contains(t, field(field(answer, "error"), "message"), test.want, "%s %q", test.contentType, test.body)
	}
	code, body := s.request("POST", "/v1/queues/q/jobs", "Content-Type", "application/json", "Content-Encoding", "gzip")
	require.Equal(t, 415, code)
	require.Contains(t, body, "send the JSON uncompressed")
	require.Equal(t, "0", s.c.Info("jobs", "registered_jobs"))
}
