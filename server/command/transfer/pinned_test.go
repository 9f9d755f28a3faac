package transfer

import (
	"testing"

	"github.com/disqo/disqo/server/node/search"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire/wiretest"
)

func TestPinnedExportEntry(t *testing.T) {
	t.Parallel()
	e := search.Entry{ID: jobid.ID{1, 23: 2}, Revision: 3, Generation: 4, Size: 5, Claim: 6}
	e.Position = search.PositionOf(&e.ID)
	wiretest.Message(t, "export entry", e, appendExportEntry(nil, &e), func(b []byte) (search.Entry, error) { return exportEntryIn(b, 0), nil })
}
