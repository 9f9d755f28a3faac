package wire

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

var (
	someOrder = &Request{Round: 4, TakeOver: true, Op: OpNack, Delay: -1, Group: true, Priority: 5, Text: []byte{}, Body: []byte{}, TTL: 12,
		Jobs: []Target{{ID: jobid.ID{1}, Token: 6}, {ID: jobid.ID{2}, Seq: 7, HasSeq: true, Lapsed: true, HasCopy: true}}}
	someResults = &Results{Round: 8, Error: "ERR no",
		Jobs: []Result{{Role: Owner, Value: 9}, {Role: Holder, Generation: 10, Number: 11, Serves: true, Expects: true, Unfit: true}, {Lapsed: true}}}
)

func TestCommandArrivesAsSent(t *testing.T) {
	t.Parallel()
	question, _, err := DecodeCommand(append(someOrder.Append(nil), "\x00of a later version"...))
	require.NoError(t, err)
	require.Equal(t, someOrder, question)
	save := &Request{Op: OpWorking, Body: []byte("b"), SentAt: 13}
	question, _, err = DecodeCommand(save.Append(nil))
	require.NoError(t, err)
	require.Equal(t, save, question)
	_, answer, err := DecodeCommand(someResults.Append(nil))
	require.NoError(t, err)
	require.Equal(t, someResults, answer)
}

func TestInvalidCommand(t *testing.T) {
	t.Parallel()
	invalid := [][]byte{(&Request{Op: numOps}).Append(nil), (&Request{Delay: maxDelay + 1}).Append(nil)}
	for _, data := range [][]byte{someOrder.Append(nil), someResults.Append(nil)} {
		for size := range data {
			invalid = append(invalid, data[:size])
		}
	}
	for _, data := range invalid {
		_, _, err := DecodeCommand(data)
		require.ErrorIs(t, err, ErrCorrupt)
	}
}

// The details are an optional suffix of a request and of its results.
func TestDetailsComeLast(t *testing.T) {
	t.Parallel()
	request := *someOrder
	results := *someResults
	request.Describe = true
	results.Details = []Detail{{}, {HasFailed: true}, {Known: true, Queue: "q", Shown: true, Size: 1, Reason: []byte("why"), State: 2, Own: true, Generation: 3, Number: 4}}
	require.True(t, bytes.HasPrefix(request.Append(nil), someOrder.Append(nil)))
	require.True(t, bytes.HasPrefix(results.Append(nil), someResults.Append(nil)))
	question, _, err := DecodeCommand(request.Append(nil))
	require.NoError(t, err)
	require.Equal(t, &request, question)
	_, answer, err := DecodeCommand(results.Append(nil))
	require.NoError(t, err)
	require.Equal(t, &results, answer)
}
