//go:build integration

package torture_test

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestMain(m *testing.M) { servertest.Main(m) }
