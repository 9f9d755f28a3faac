package resp

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCutCommand(t *testing.T) {
	t.Parallel()
	args := [][]byte{[]byte("list"), {}, []byte("two\r\nlines $3\r\n")}
	b := AppendArgs(nil, "rpush", args)
	words, rest, ok := CutCommand(append(b, "next"...), nil)
	require.True(t, ok)
	require.Equal(t, append([][]byte{[]byte("rpush")}, args...), words)
	require.Equal(t, "next", string(rest))
	for size := range b {
		_, _, ok := CutCommand(b[:size], nil)
		require.False(t, ok, "%q", b[:size])
	}
	for _, text := range []string{"PING\r\n", "*0\r\n", "*-1\r\n", "*1\r\n$-1\r\n", "*1\r\n:1\r\n", "*1\r\n$99999999999999999999\r\nx\r\n"} {
		_, _, ok := CutCommand([]byte(text), nil)
		require.False(t, ok, "%q", text)
	}
}

func writeRandomReply(r *Reply, rnd *rand.Rand, depth int) {
	writers := []func(){
		r.Null, r.NullArray, func() { r.Status("12") }, func() { r.Status("") }, func() { r.Error("ERR 3") },
		func() { r.Int(rnd.Int64N(1<<40) - 1<<rnd.IntN(40)) }, func() { r.BulkString("*2\r\n$1\r\n"[:rnd.IntN(8)]) },
	}
	if n := rnd.IntN(4); depth > 0 && rnd.IntN(2) == 0 {
		if rnd.IntN(2) == 0 {
			r.Array(n)
		} else {
			r.Map(n)
			n *= 2
		}
		for range n {
			writeRandomReply(r, rnd, depth-1)
		}
		return
	}
	writers[rnd.IntN(len(writers))]()
}

func TestReplySize(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		r := Reply{Proto: 2 + rnd.IntN(2)}
		writeRandomReply(&r, rnd, 3)
		size := len(r.B)
		require.Zero(t, ReplySize(r.B[:rnd.IntN(size)]))
		writeRandomReply(&r, rnd, 1)
		require.Equal(t, size, ReplySize(r.B), "%q", r.B)
	}
}

// No input makes the functions panic, or read beyond it.
func FuzzCut(f *testing.F) {
	f.Add(AppendArgs(nil, "lpush", [][]byte{[]byte("q"), []byte("x")}))
	f.Fuzz(func(t *testing.T, in []byte) {
		size := ReplySize(in)
		require.LessOrEqual(t, size, len(in))
		if _, rest, ok := CutCommand(in, nil); ok {
			require.Equal(t, len(in)-len(rest), size)
		}
	})
}
