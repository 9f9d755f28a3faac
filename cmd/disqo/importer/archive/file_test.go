package archive

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

const (
	header = `{"type":"header","format":"disqo-export","version":1}` + "\n"
	endOf2 = `{"type":"end","records":2}` + "\n"
)

func idOf(n int64) jobid.ID {
	return jobid.New(jobid.Hash16([]byte("q")), [2]uint64{uint64(-n), 1}, [4]byte{1}, 60, false)
}

func jobLine(created int64, body string) string {
	r := dump.Record{Type: dump.Job, Queue: []byte("q"), ID: idOf(created), State: dump.Queued, Created: unit.Nanos(created), Retry: 1, Body: []byte(body)}
	return string(r.Append(nil))
}

func save(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "jobs.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func gzipped(t *testing.T, text string) string {
	var out strings.Builder
	z := gzip.NewWriter(&out)
	_, err := z.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, z.Close())
	return out.String()
}

func inUTF16(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

type records []dump.Record

func (all records) of(kind dump.Type, queue string) (some records) {
	for _, r := range all {
		if r.Type == kind && string(r.StoreName()) == queue {
			some = append(some, r)
		}
	}
	return some
}

func (all records) bodies(queue string) string {
	var bodies []string
	for _, r := range all.of(dump.Job, queue) {
		bodies = append(bodies, string(r.Body))
	}
	return strings.Join(bodies, ",")
}

// drain returns the records of an archive, and closes it.
func drain(t *testing.T, a *Archive) (all records) {
	require.NoError(t, a.Each(func(e Entry) error {
		var r dump.Record
		require.NoError(t, r.Parse(bytes.Clone(e.Line)))
		require.Equal(t, Entry{r.Type, r.ID, string(r.StoreName()), e.Line, false}, e)
		require.Equal(t, len(e.Line)-1, bytes.IndexByte(e.Line, '\n'))
		all = append(all, r)
		return nil
	}))
	require.Len(t, all, int(a.Len()))
	require.NoError(t, a.Close())
	return all
}

func load(t *testing.T, o Options, paths ...string) (all records, warnings string) {
	a, err := Open(t.Context(), paths, o)
	require.NoError(t, err)
	return drain(t, a), strings.Join(a.Warnings(), "\n")
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	t.Parallel()
	long := strings.Repeat(`é😀"}\`, bufferSize/4)
	text := header + jobLine(2, long) + jobLine(1, "old") + endOf2
	for _, text := range []string{
		text, byteOrderMark + text, strings.TrimSpace(text), strings.ReplaceAll(text, "\n", "\r\n"), strings.ReplaceAll(text, "\n", " \n\n\t"),
		text + byteOrderMark + text, gzipped(t, text), gzipped(t, text[:99]) + gzipped(t, text[99:]),
		inUTF16(binary.LittleEndian, byteOrderMark+text), inUTF16(binary.BigEndian, byteOrderMark+text),
		gzipped(t, inUTF16(binary.LittleEndian, byteOrderMark+text)),
	} {
		for _, path := range []string{save(t, text), "-"} {
			all, warnings := load(t, Options{Stdin: strings.NewReader(text)}, path)
			require.Equal(t, "old,"+long, all.bodies("q"))
			require.Empty(t, warnings)
		}
	}
}

// Only a decoder's U+FFFD stands for damaged bytes.
func TestReplacementCharacterInUTF8(t *testing.T) {
	t.Parallel()
	text := header + jobLine(1, "a") + jobLine(2, "\uFFFD") + endOf2
	for _, text := range []string{text, byteOrderMark + text, gzipped(t, text)} {
		all, _ := load(t, Options{}, save(t, text))
		require.Equal(t, "a,\uFFFD", all.bodies("q"))
	}
}

func TestDamagedFiles(t *testing.T) {
	t.Parallel()
	a := jobLine(1, "a")
	b := jobLine(2, "b")
	packed := gzipped(t, header+a+b+endOf2)
	for _, test := range []struct {
		text, want string
		mayFilter  bool
	}{
		{"", "1: the file is empty", true},
		{a, "1: the header", true},
		{header + a, "2: the file was cut short", true},
		{header + a + endOf2, "3: the export had 2 records, but the file has 1", true},
		{header + a + header, "3: a new export begins", true},
		{header + a + b + endOf2 + a, "5: a record follows", true},
		{header + a[:40], "2: the file was cut short", false},
		{header + "\nnonsense\n", "3: expected a JSON object", false},
		{"{\n", "1: a record must be on one line", false},
		{"[" + header, "1: this is a JSON array", false},
		{"\xff\xfe\x00\x00{\x00\x00\x00", "1: the file is in UTF-32", false},
		{"\xff\xfe{\x00x", "1: the UTF-16 file is damaged", false},
		{inUTF16(binary.LittleEndian, header), "1: the file is in UTF-32, or in UTF-16 without", false},
		{inUTF16(binary.BigEndian, header), "1: the file is in UTF-32, or in UTF-16 without", false},
		{strings.Replace(inUTF16(binary.BigEndian, byteOrderMark+header+jobLine(1, "é")), "\x00\xe9", "\xd8\x00", 1), "2: the UTF-16 file is damaged", false},
		{packed[:len(packed)-1], "5: the gzip file was cut short", false},
		{packed[:len(packed)-1] + "x", "5: the gzip file is damaged", false},
		{gzipped(t, packed), "1: the file is compressed twice", false},
		{"\x1f\x8b\x08", "1: the gzip file was cut short", false},
		{strings.ReplaceAll(header+a, "\n", "\r"), "1: the lines end in CR", false},
		{"REDIS0011", "1: this is not a file of disqo export", false},
	} {
		path := save(t, test.text)
		for _, filtered := range []bool{false, true} {
			opened, err := Open(t.Context(), []string{path}, Options{Filtered: filtered})
			if filtered && test.mayFilter {
				require.NoError(t, err)
				drain(t, opened)
			} else {
				require.ErrorContains(t, err, path+", line "+test.want)
			}
		}
	}
}

func TestSeveralFilesAreMergedInOrder(t *testing.T) {
	t.Parallel()
	pauses := `{"type":"pause","queue":"a","pause":"in"}` + "\n" + `{"type":"pause","queue":"b","pause":"out"}` + "\n"
	paths := []string{save(t, jobLine(2, "b")+pauses), save(t, jobLine(2, "again")+jobLine(1, "a")+`{"type":"end","missing":"n7"}`)}
	all, warnings := load(t, Options{Filtered: true}, paths...)
	require.Equal(t, []string{"out", "a,b", "in"}, []string{all[0].Pause, all.bodies("q"), all[3].Pause})
	require.Contains(t, warnings, "did not answer: n7")

	all, _ = load(t, Options{Filtered: true, Select: dump.Selector{Patterns: []string{"a"}}}, paths...)
	require.Len(t, all, 1)

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := Open(ctx, paths, Options{Filtered: true})
	require.ErrorIs(t, err, context.Canceled)
}

// A file is refused with a line number, or yields only valid lines.
func FuzzOpen(f *testing.F) {
	f.Add(header+jobLine(1, "a")+jobLine(2, "\xff")+endOf2, false)
	f.Add(byteOrderMark+jobLine(1, "a")+"\r\n", true)
	f.Fuzz(func(t *testing.T, text string, filtered bool) {
		a, err := Open(t.Context(), []string{"-"}, Options{Stdin: strings.NewReader(text), Filtered: filtered})
		if err != nil {
			require.ErrorContains(t, err, "standard input, line ")
			return
		}
		drain(t, a)
	})
}
