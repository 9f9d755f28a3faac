package forward

import (
	"testing"

	"github.com/disqo/disqo/store/wire/wiretest"
)

func TestPinnedFrames(t *testing.T) {
	t.Parallel()
	var s Stream
	s.End(append(s.Begin(), "message"...))
	for name, f := range map[string]frame{
		"data":   {op: opData, id: 1, offset: 2, consumed: 3, data: s.draft},
		"close":  {op: opClose, data: []byte("last")},
		"reset":  {op: opReset, fromAcceptor: true, data: []byte{}},
		"signal": {op: opSignal, data: []byte("signal")},
	} {
		wiretest.Message(t, name, f, append(f.appendHead(nil), f.data...), parseFrame)
	}
}
