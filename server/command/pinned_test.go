package command

import (
	"fmt"
	"testing"

	"github.com/disqo/disqo/store/wire/wiretest"
)

// A node refuses a part that has fewer arguments than its arity.
func TestPinnedParts(t *testing.T) {
	t.Parallel()
	for name, part := range parts() {
		wiretest.Text(t, "arity of "+name, fmt.Sprint(part.Arity))
	}
}
