package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

var (
	someOrder = &Order{Round: 4, TakeOver: true, Command: Command{Op: OpNack, Delay: -1, Group: true, Priority: 5, Text: []byte{}, Body: []byte{}, TTL: 12},
		Jobs: []Target{{ID: jobid.ID{1}, Token: 6}, {ID: jobid.ID{2}, Seq: 7, HasSeq: true, Lapsed: true, HasCopy: true}}}
	someReceipts = &Receipts{Round: 8, Error: "ERR no",
		Jobs: []Receipt{{Role: Owner, Value: 9}, {Role: Holder, Generation: 10, Number: 11, Serves: true, Expects: true, Unfit: true}, {Lapsed: true}}}
)

func TestCommandArrivesAsSent(t *testing.T) {
	t.Parallel()
	question, _, err := DecodeCommand(append(someOrder.Append(nil), "of a later version"...))
	require.NoError(t, err)
	require.Equal(t, someOrder, question)
	_, answer, err := DecodeCommand(someReceipts.Append(nil))
	require.NoError(t, err)
	require.Equal(t, someReceipts, answer)
}

func TestInvalidCommand(t *testing.T) {
	t.Parallel()
	invalid := [][]byte{(&Order{Command: Command{Op: numOps}}).Append(nil), (&Order{Command: Command{Delay: maxDelay + 1}}).Append(nil)}
	for _, data := range [][]byte{someOrder.Append(nil), someReceipts.Append(nil)} {
		for size := range data {
			invalid = append(invalid, data[:size])
		}
	}
	for _, data := range invalid {
		_, _, err := DecodeCommand(data)
		require.ErrorIs(t, err, ErrCorrupt)
	}
}
