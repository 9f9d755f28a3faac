package httpapi

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node"
)

func TestOldPeerIsAConflict(t *testing.T) {
	require.Equal(t, http.StatusConflict, Fault("ERR "+node.ErrOldPeer.Error()).problem().status)
}
