package wire

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

func TestUnknownTagsAreSkipped(t *testing.T) {
	t.Parallel()
	packet, kind := Append(nil, &Dropped{ID: jobid.ID{1}}, node{})
	long := append(tagged{200, 0x80, 0x01}, bytes.Repeat([]byte{byte(tagCutoff)}, 128)...)
	e, err := Decode(kind|Tagged, long.withFlag(tagRecall, true).withNumber(201, 7).appendTo(packet), node{})
	require.NoError(t, err)
	require.Equal(t, KindDropped, e.Kind)
	require.Equal(t, &Dropped{ID: jobid.ID{1}, Recall: true}, e.Message)
}

func TestDamagedTaggedFieldsAreRefused(t *testing.T) {
	t.Parallel()
	packet, kind := Append(nil, &Dropped{ID: jobid.ID{1}}, node{})
	for name, data := range map[string][]byte{
		"no length":        {1, 2},
		"too long":         append(bytes.Clone(packet), 0xff, 0xff, 0xff, 0xff),
		"only a tag":       tagged{byte(tagRecall)}.appendTo(bytes.Clone(packet)),
		"a value is short": tagged{byte(tagCutoff), 2, 1}.appendTo(bytes.Clone(packet)),
	} {
		_, err := Decode(kind|Tagged, data, node{})
		require.ErrorIs(t, err, ErrCorrupt, name)
	}
}
