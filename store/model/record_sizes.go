package model

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// PutSize returns the size of the record for adding the job.
func (spec *Spec) PutSize() int {
	key := KeySize(spec.Queue, len(spec.Unique))
	return record.PutFixed + len(spec.Queue) + len(spec.Body) + HoldersSize(spec.Repl) + RecordSizeOf(spec.Attributes) + key
}

// HoldersSize estimates what the holders of a job take in its record. The estimate depends on Repl only, so it does not
// change when the holders do.
func HoldersSize(repl uint16) int {
	if repl <= 1 {
		return 0
	}
	return 2 + 2 + len(nodeset.ID{})*int(min(repl, HoldersSizeMax))
}

// HoldersSizeMax is how many holders HoldersSize counts at most.
const HoldersSizeMax = 8

// KeySize returns the size of the record of a key. It is 0 if there is no key.
func KeySize(queue []byte, key int) int {
	if key == 0 {
		return 0
	}
	return record.KeyFixed + len(queue) + key
}

// RecordSizeOf returns the bytes that attributes take in a record.
func RecordSizeOf(a *wire.Attributes) int {
	if a == nil {
		return 0
	}
	size := AttributesRecord + len(a.Reason)
	if a.Extended() || len(a.Group) > 0 {
		size += ExtensionRecord + len(a.Group)
	}
	if a.History != nil {
		size += record.HistorySize
	}
	if a.Scored {
		size += record.ScoreSize
	}
	return size
}

// Sizes of the parts of a record, in bytes.
const (
	AttributesRecord = 2 + 2 + wire.AttributesSize                              // bytes in a record without other holders and without a reason
	ExtensionRecord  = record.StateSize + AttributesRecord + wire.ExtensionSize // bytes of the state that follows a put for the extension
)
