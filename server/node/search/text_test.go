package search

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestTextReadsLikeAPerson(t *testing.T) {
	t.Parallel()
	celery := `{"body": "` + base64.StdEncoding.EncodeToString([]byte(`[["Ann@example.com", "M\u00fcller"], {}, {}]`)) + `", "properties": {}}`
	for _, test := range []struct {
		text, body string
		found      bool
	}{
		{"timeouterror", "TimeoutError: 7", true}, {"STRASSE", "Straße", false}, {"ÄRGER", "kein ärger", true},
		{"a*c", "abc", false}, {"a*c", "A*C", true}, {"x", "\xff\xfeX", true},
		{"ann@example", celery, true}, {"müller", celery, true}, {"bob", celery, false}, {"ann", celery[:25], true},
		{`App\Jobs\Mail`, `{"displayName":"App\\Jobs\\Mail"}`, true}, {"http://a/b", `"http:\/\/a\/b"`, true},
		{"😀", `"\ud83d\ude00"`, true}, {"é", `"{\"a\":\"\\u00e9\"}"`, true}, {"y", `x\u12\`, false},
	} {
		require.Equal(t, test.found, NewText([]byte(test.text)).in([]byte(test.body)), "%q in %q", test.text, test.body)
	}
}

// Whatever JSON does to a text, it is found.
func FuzzText(f *testing.F) {
	f.Add("<Ann & \"Bob\">\n\u2028", `\u12`)
	f.Fuzz(func(t *testing.T, text, noise string) {
		encoded, _ := json.Marshal(text)
		found := NewText([]byte(text)).in(append(encoded, noise...))
		require.True(t, found || !utf8.ValidString(text) || strings.ContainsRune(text, utf8.RuneError))
	})
}
