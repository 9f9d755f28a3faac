// Package seed gives tests their random choices. These are the same in each run, so that chance does not fail a change that broke
// nothing. The environment variable DISQO_SEED selects others; `bash .ci/run all` draws a new number for it.
package seed

import (
	"cmp"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

const variable = "DISQO_SEED"

// Of returns the seed of a test, and logs it.
func Of(t testing.TB) uint64 {
	t.Helper()
	text := cmp.Or(os.Getenv(variable), "1")
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s is %q; set it to a whole number, such as 42", variable, text)
	}
	t.Logf("%s=%d", variable, seed)
	return seed
}

// Rand returns a new generator for a test. Tests with different names get different numbers. Several goroutines may share it.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	stream := uint64(crc32.ChecksumIEEE([]byte(t.Name())))
	return rand.New(&shared{source: rand.NewPCG(Of(t), stream)})
}

type shared struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *shared) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
