package task

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Other languages read these bytes, and users build keys from them. The defaults of encoding/json/v2 would change most of them.
func TestEncodingOfArguments(t *testing.T) {
	encoded, err := encode(struct {
		List    []int
		Map     map[string]int
		Sorted  map[string]int
		Zero    int `json:",omitempty"`
		Array   [2]byte
		Wait    time.Duration
		Raw     json.RawMessage
		Text    string
		Damaged string
	}{
		Sorted: map[string]int{"d": 4, "c": 3, "b": 2, "a": 1}, Wait: time.Second, Raw: json.RawMessage(` "\u0041<" `),
		Text: "<&>\u2028", Damaged: "a\xff",
	})
	require.NoError(t, err)
	require.Equal(t, `{"List":null,"Map":null,"Sorted":{"a":1,"b":2,"c":3,"d":4},"Array":[0,0],"Wait":1000000000,"Raw":"\u0041<",`+
		`"Text":"<&>\u2028","Damaged":"a`+"\ufffd"+`"}`, string(encoded))
}
