package wire

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire/wiretest"
)

var (
	exampleCoverage = Coverage{
		Node: nodeset.ID{1}, StartID: 1<<63 + 2, Stopped: true, Omitted: true, TakenOver: []nodeset.ID{{3}, {4}},
		Scarce: []Scarce{{Queue: "sms", Copies: 1}, {Queue: "", Copies: 2, Ended: true}},
	}
	exampleErase = Erase{Jobs: []Erasure{{ID: jobid.ID{1}, Cutoff: BeforeImports}, {ID: jobid.ID{2}, Cutoff: CutoffAfter(7)}}, Done: true}
)

func TestCoverageAndEraseSkipUnknownFields(t *testing.T) {
	t.Parallel()
	unknown := tagged(nil).withBytes(200, []byte("later"))
	coverage, err := DecodeCoverage(exampleCoverage.Append(unknown))
	require.NoError(t, err)
	require.Equal(t, &exampleCoverage, coverage)
	erase, err := DecodeErase(exampleErase.Append(unknown))
	require.NoError(t, err)
	require.Equal(t, exampleErase, erase)
}

func TestPinnedCoverageAndErase(t *testing.T) {
	t.Parallel()
	coverage := exampleCoverage
	coverage.Scarce = slices.Clone(coverage.Scarce) // pinWithFlags writes to it
	pinWithFlags(t, "COVERAGE", &coverage, DecodeCoverage)
	empty := &Coverage{Node: nodeset.ID{1}}
	wiretest.Message(t, "COVERAGE empty", empty, empty.Append(nil), DecodeCoverage)
	pinWithFlags(t, "ERASE", new(exampleErase), func(b []byte) (*Erase, error) {
		m, err := DecodeErase(b)
		return &m, err
	})
}

func TestPinnedCoverageWithCopies(t *testing.T) {
	t.Parallel()
	report := &Coverage{Node: nodeset.ID{1}, Ended: []nodeset.ID{{2}}, Counted: []nodeset.ID{{2}, {3}}, Copies: 2, ByMajority: true}
	wiretest.Bytes(t, "COVERAGE with copies", report.Append(nil))
	decoded, err := DecodeCoverage(report.Append(nil))
	require.NoError(t, err)
	require.Equal(t, report, decoded)
}

// Whatever is accepted means the same when it is sent on.
func FuzzDecodeCoverageAndErase(f *testing.F) {
	f.Add(exampleCoverage.Append(nil))
	f.Add(exampleErase.Append(nil))
	f.Add(tagged(nil).withBytes(tagNode, []byte("short")).withBytes(tagErasure, []byte("short")).appendTo(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		if m, err := DecodeCoverage(data); err == nil {
			again, err := DecodeCoverage(m.Append(nil))
			require.NoError(t, err)
			require.Equal(t, m, again)
		}
		if m, err := DecodeErase(data); err == nil {
			again, err := DecodeErase(m.Append(nil))
			require.NoError(t, err)
			require.Equal(t, m, again)
		}
	})
}
