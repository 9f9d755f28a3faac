package task

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func requireMissing[A any](t *testing.T, args, want string) {
	t.Helper()
	s, err := signatureOf(reflect.TypeFor[A]())
	require.NoError(t, err)
	if err := s.check(json.RawMessage(args)); want == "" {
		require.NoError(t, err)
	} else {
		require.EqualError(t, err, "required arguments are missing: "+want)
	}
}

func TestRequiredArguments(t *testing.T) {
	t.Parallel()
	type args struct {
		Order   int `json:"order,string"`
		Tags    []string
		Note    *string
		Empty   int       `json:",omitempty"`
		Zero    time.Time `json:"zero,omitzero"`
		Ignored int       `json:"-"`
		_       int
	}
	requireMissing[args](t, `{}`, "order, Tags")
	requireMissing[*args](t, `{"ORDER": "0", "tags": null, "later": 1}`, "")
	requireMissing[args](t, `{"order": null, "Tags": []}`, "order")
	requireMissing[struct{ ID, Id int }](t, `{"Id": 1}`, "ID")
	requireMissing[struct{ Inner struct{ N int } }](t, `{"Inner": {}}`, "")
	requireMissing[struct{}](t, `{"later": 1}`, "")
}

func TestEmbeddedArguments(t *testing.T) {
	t.Parallel()
	type left struct{ Own, Tie, Shadowed, Tagged int }
	type right struct {
		Tie   int
		Other int `json:"Tagged,omitempty"`
	}
	type Optional struct {
		*Optional
		Extra int
	}
	type named struct{ Inner int }
	type args struct {
		left
		right
		*Optional
		named    `json:"named"`
		Shadowed *int
	}
	requireMissing[args](t, `{}`, "Own, named")
	encoded, err := json.Marshal(args{})
	require.NoError(t, err)
	requireMissing[args](t, string(encoded), "")
}

func TestStrictNeedsAPlainStruct(t *testing.T) {
	t.Parallel()
	require.Panics(t, func() { New[map[string]int]("map", Strict()) })
	require.Panics(t, func() { New[time.Time]("with UnmarshalJSON", Strict()) })
}
