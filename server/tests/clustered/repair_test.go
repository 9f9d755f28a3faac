package clustered

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// tooFewCopies returns how many jobs have too few copies, as these nodes say.
func tooFewCopies(t *testing.T, nodes ...*servertest.Client) (sum int) {
	t.Helper()
	for _, c := range nodes {
		sum += c.InfoNumber("jobs_with_too_few_copies")
	}
	return sum
}
