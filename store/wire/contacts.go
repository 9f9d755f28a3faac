package wire

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"slices"
	"sort"

	"github.com/disqo/disqo/store/nodeset"
)

// Contact says how well one node reaches another. A lower value is better.
type Contact uint8

// The values are part of the protocol.
const (
	ContactLinked Contact = iota // the link answers
	ContactHeard                 // the link does not, but the node answers gossip, or has just connected
	ContactQuiet                 // nothing has answered for a moment
	ContactAbsent                // nothing has answered for a few seconds
	ContactLost                  // nothing has answered for the node timeout, or the process has ended
)

// Contacts has a node's contact with each of its peers. For each peer, in ascending order: FNV-1a hash of its id 8 | contact 1.
type Contacts string

const contactSize = 9

func hashOfNode(id nodeset.ID) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(id[:]) // it returns no error
	return h.Sum64()
}

// NewContacts encodes contacts.
func NewContacts(contacts map[nodeset.ID]Contact) Contacts {
	entries := make([][]byte, 0, len(contacts))
	for id, contact := range contacts {
		entries = append(entries, append(binary.BigEndian.AppendUint64(nil, hashOfNode(id)), byte(contact)))
	}
	slices.SortFunc(entries, bytes.Compare)
	return Contacts(bytes.Join(entries, nil))
}

// With returns the contact with a node. ok is false if that node is not among the peers.
func (c Contacts) With(id nodeset.ID) (contact Contact, ok bool) {
	key := hashOfNode(id)
	i, ok := sort.Find(len(c)/contactSize, func(i int) int { return cmp.Compare(key, binary.BigEndian.Uint64([]byte(c[i*contactSize:][:8]))) })
	if !ok {
		return 0, false
	}
	return min(Contact(c[i*contactSize+8]), ContactLost), true
}
