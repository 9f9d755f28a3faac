package config

import (
	"encoding/binary"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

const byteOrderMark = "\ufeff"

// encodeUTF16 encodes text as UTF-16. It adds no byte order mark.
func encodeUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// A file has the same meaning whichever editor saved it: as the main file, as standard input, and as an included file.
func TestFilesOfEditors(t *testing.T) {
	t.Parallel()
	const clean = "# Schlüssel für 日本\nport 25000\nrequirepass \"a b\"\n\nsyslog-ident mél\nbind 127.0.0.1 ::1\nhz 20\n"
	replaced := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(clean) }
	want := mustLoad(t, clean).Get()
	for name, text := range map[string]string{
		"byte order mark":            byteOrderMark + clean,
		"two files in one":           replaced("port", byteOrderMark+"port"),
		"UTF-16 LE":                  encodeUTF16(binary.LittleEndian, byteOrderMark+clean),
		"UTF-16 BE":                  encodeUTF16(binary.BigEndian, byteOrderMark+clean),
		"Windows":                    replaced("\n", "\r\n"),
		"Windows, converted twice":   replaced("\n", "\r\r\n"),
		"old Mac":                    replaced("\n", "\r"),
		"mainframe":                  replaced("\n", "\u0085"),
		"line separators":            replaced("\n", "\u2028"),
		"no-break spaces":            replaced("t 2", "t\u00a02", "1 :", "1\u202f\u3000:", "hz", "\u00a0hz", "20", "20\u00a0"),
		"zero width at the ends":     replaced("port", "\u200bport", "20\n", "20\u200b\u2060\n", "# ", "\u200e# "),
		"UTF-16 with Windows' lines": encodeUTF16(binary.LittleEndian, byteOrderMark+replaced("\n", "\r\n")),
		"a comment in Latin-1":       replaced("ü", "\xfc"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, want, mustLoad(t, text).Get())
			s, err := load([]string{"-"}, strings.NewReader(text))
			require.NoError(t, err)
			require.Equal(t, want, s.Get())
			dir := t.TempDir()
			writeFile(t, dir, "more.conf", text)
			s, err = Load([]string{writeFile(t, dir, "disqo.conf", encodeUTF16(binary.BigEndian, byteOrderMark+"include\u00a0more.conf"))})
			require.NoError(t, err)
			require.Equal(t, want, s.Get())
		})
	}
}

// Text with an unclear meaning is an error, which names the line and the character.
func TestTextInDoubt(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"requirepass \"a\u00a0b\"":               `'requirepass <hidden>': has the invisible character U+00A0: remove it, or write "\xc2\xa0" if it is meant`,
		"requirepass\u200bsecret":                `'requirepass <hidden>': has the invisible character U+200B`,
		"requirepass a\xe9":                      `'requirepass <hidden>': is not UTF-8 text: save the file as UTF-8, or write the bytes that are meant as "\xHH"`,
		"requirepass\xa0secret":                  `'requirepass <hidden>': is not UTF-8 text`,
		"requirepass “secret”":                   `'requirepass <hidden>': has typographic quotes: type " or ' instead`,
		"requirepass ‘se cret’":                  `'requirepass <hidden>': has typographic quotes`,
		"requirepass \"secret”":                  `'requirepass <hidden>': has typographic quotes`,
		"logfile a\x00":                          `'<no text>': has the invisible character U+0000`,
		"logfile a\x1bb":                         `'logfile a?b': has the invisible character U+001B`,
		"port 77\u200d11":                        `'port 77?11': has the invisible character U+200D`,
		"syslog-ident \ufffd":                    `is not UTF-8 text`,
		"max–job–size 4mb":                       `did you mean 'max-job-size'?`,
		encodeUTF16(binary.LittleEndian, "日本 1"): ``,
	} {
		_, err := loadText(t, "# a comment\n"+line)
		require.ErrorContains(t, err, "disqo.conf:2: ", "%q", line)
		require.ErrorContains(t, err, want, "%q", line)
		require.NotContains(t, err.Error(), "secret")
	}
}

// A password is never read differently from what its file says.
func TestEncodingsThatAreRefused(t *testing.T) {
	t.Parallel()
	for name, encode := range map[string]func(text string) string{
		"UTF-16 LE without a mark": func(text string) string { return encodeUTF16(binary.LittleEndian, text) },
		"UTF-16 BE without a mark": func(text string) string { return encodeUTF16(binary.BigEndian, text) },
		"UTF-32": func(text string) string {
			return "\xff\xfe\x00\x00" + encodeUTF16(binary.LittleEndian, encodeUTF16(binary.LittleEndian, text))
		},
		"half a character":      func(text string) string { return encodeUTF16(binary.LittleEndian, byteOrderMark+text) + "x" },
		"half a surrogate pair": func(text string) string { return encodeUTF16(binary.BigEndian, byteOrderMark+text) + "\xd8\x00\x00x" },
		"Latin-1 after a mark":  func(text string) string { return byteOrderMark + text + "\xe9" },
	} {
		_, err := loadText(t, encode("# a comment\nrequirepass swordfish"))
		require.ErrorContains(t, err, "save the file as UTF-8", name)
		require.NotContains(t, err.Error(), "swordfish", name)
		_, err = Load([]string{"--requirepass-file", writeFile(t, t.TempDir(), "password", encode("swordfish"))})
		require.ErrorContains(t, err, "one line of", name)
	}
}

// Unusual characters that are common in names are accepted.
func TestTextOfOtherScripts(t *testing.T) {
	t.Parallel()
	for _, word := range []string{"خانه\u200cها", "👩\u200d💻", "l’été", "日本語", "a–b"} {
		s := mustLoad(t, "logfile "+word+"\nsyslog-ident \""+word+"\"", "--pidfile", word)
		require.Equal(t, []string{word, word, word}, []string{s.Get().LogFile, s.Get().SyslogIdent, s.Get().PidFile})
	}
}

func TestOptionsInDoubt(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		`'--requirepass <hidden>': has the invisible character U+000D: type it anew`: {"--requirepass", "secret\r"},
		`'--requirepass <hidden>': has typographic quotes`:                           {"--requirepass", "“secret”"},
		`port\xc2\xa07711"': has the invisible character U+00A0`:                     {"--port\u00a07711"},
		`begins with a typographic dash: type --hz`:                                  {"--port", "7711", "—hz", "10"},
		`begins with a typographic dash: type --port`:                                {"—port", "7711"},
	} {
		_, err := Load(args)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
}

// CONFIG REWRITE writes UTF-8 with \n as line end, whatever the encoding of the old file was.
func TestRewriteOfFilesOfEditors(t *testing.T) {
	t.Parallel()
	const clean = "# für 日本\nport 25000\nhz 20\n"
	windows := strings.ReplaceAll(clean, "\n", "\r\n")
	for name, text := range map[string]string{
		"byte order mark": byteOrderMark + windows, "UTF-16": encodeUTF16(binary.BigEndian, byteOrderMark+windows), "old Mac": strings.ReplaceAll(clean, "\n", "\r"),
	} {
		s := mustLoad(t, text+"")
		require.NoError(t, s.Update("hz", "30"))
		require.NoError(t, s.Rewrite())
		got, generated, _ := strings.Cut(readText(t, s.File()), rewriteMarker+"\n")
		require.Equal(t, "# für 日本\nport 25000\nhz 30\n", got, name)
		require.Equal(t, "dir "+quote(filepath.Dir(s.Get().Path("x")))+"\n", generated, name)
		require.Equal(t, s.Get(), reload(t, s))
	}
}
