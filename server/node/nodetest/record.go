package nodetest

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// Record collects the payloads of the messages of one kind that the node receives from now on.
func (m *Node) Record(kind wire.Kind) *[]string {
	var got []string
	receive := m.Receive
	m.Receive = func(from nodeset.ID, session uint64, typ byte, payloads ...[]byte) {
		if typ == byte(kind) {
			for _, payload := range payloads {
				got = append(got, string(payload))
			}
		}
		receive(from, session, typ, payloads...)
	}
	return &got
}
