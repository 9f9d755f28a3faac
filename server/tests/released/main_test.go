//go:build integration

package released

import (
	"os"
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// sharedDir is for files that several tests use.
var sharedDir string

func TestMain(m *testing.M) {
	var err error
	if sharedDir, err = os.MkdirTemp("", "disqo-released"); err != nil {
		panic(err)
	}
	servertest.Main(m)
	_ = os.RemoveAll(sharedDir)
}
