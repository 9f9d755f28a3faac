package seed

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestChoicesFollowTheVariable(t *testing.T) {
	first := func(seed string) uint64 {
		t.Setenv(variable, seed)
		return Rand(t).Uint64()
	}
	require.Equal(t, first(""), first(""))
	require.Equal(t, first("7"), first("7"))
	require.NotEqual(t, first(""), first("7"))
}

// unseeded matches a call of math/rand's own generator, whose seed differs in each process.
var unseeded = regexp.MustCompile(`[^.\w]rand\.(N|U?[iI]nt\d*N|U?[iI]nt\d+|Float\d+|Perm|Shuffle)\(`)

func TestNoTestDrawsItsOwnSeed(t *testing.T) {
	checked := 0
	require.NoError(t, filepath.WalkDir("../../..", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == ".git" {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		checked++
		source, err := os.ReadFile(path)
		assert.Empty(t, string(unseeded.Find(source)), "%s: use seed.Rand", path)
		return err
	}))
	require.Greater(t, checked, 100)
}
