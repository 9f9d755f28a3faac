package jobid

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIDTextIsThatOfTheStandardEncoders(t *testing.T) {
	t.Parallel()
	rnd := rand.NewChaCha8([32]byte{})
	for range 2000 {
		var id ID
		_, _ = rnd.Read(id[:])
		want := fmt.Sprintf("D-%x-%s-%x", id[idNode:idTTL], base64.RawStdEncoding.EncodeToString(id[:idNode]), id[idTTL:])
		require.Equal(t, "+"+want, string(id.AppendText([]byte("+"))))
		got, _, _ := Parse([]byte(want))
		require.Equal(t, id, got)
	}
}

func TestEachCharacterAtEachPlaceOfAnID(t *testing.T) {
	t.Parallel()
	valid := regexp.MustCompile(`^D-[0-9a-f]{8}-[A-Za-z0-9+/]{24}-[0-9a-f]{4}$`)
	for at := range TextLen {
		text := []byte(ID{}.String())
		for c := range 256 {
			text[at] = byte(c)
			_, ok, _ := Parse(text)
			require.Equal(t, valid.Match(text), ok, "%q", text)
		}
	}
}
