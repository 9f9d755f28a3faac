package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

var (
	somePlace  = Place{Priority: 1, Created: 2, ID: jobid.ID{3}}
	someSurvey = &Survey{Round: 4, Queues: [][]byte{[]byte("mail"), nil},
		Page: Page{Count: 5, Stride: 6, Backward: true, After: somePlace, Compare: true, Wanted: []byte("body")}}
	someSurveyReply = &SurveyReply{Round: 7, Passed: 8, More: true,
		Shares: []Share{{Len: 9, Inherited: 10, Digest: 11, Entered: 12, Tail: 1, Known: true, Moving: true}, {List: true}},
		Jobs:   []PageJob{{Place: somePlace, Equal: true}, {Body: []byte("body")}}}
)

func TestSurveyArrivesAsSent(t *testing.T) {
	t.Parallel()
	question, _, err := DecodeSurvey(append(someSurvey.Append(nil), "of a later version"...))
	require.NoError(t, err)
	require.Equal(t, someSurvey, question)
	_, answer, err := DecodeSurvey(someSurveyReply.Append(nil))
	require.NoError(t, err)
	require.Equal(t, someSurveyReply, answer)
}

func TestInvalidSurvey(t *testing.T) {
	t.Parallel()
	invalid := [][]byte{(&Survey{Page: Page{Count: 1, Stride: 1}}).Append(nil), (&Survey{Queues: [][]byte{nil}, Page: Page{Count: 1}}).Append(nil)}
	for _, data := range [][]byte{someSurvey.Append(nil), someSurveyReply.Append(nil)} {
		for size := range data {
			invalid = append(invalid, data[:size])
		}
	}
	for _, data := range invalid {
		_, _, err := DecodeSurvey(data)
		require.ErrorIs(t, err, ErrCorrupt)
	}
}
