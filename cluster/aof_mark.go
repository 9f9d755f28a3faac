package cluster

import "github.com/disqo/disqo/aof/disk"

// aofMarkPrefix begins the line of nodes.conf that names the node's current append-only file. Version 0.7 accepts that line and drops
// it, so the mark is gone after any run that may have left the file behind.
const aofMarkPrefix = "vars aof "

// ReadAOFMark returns the mark of the identity at path, or "" if it has none. It takes no lock, so the node may be running.
func ReadAOFMark(path string) (string, error) {
	i := &Identity{path: path}
	err := i.load()
	return i.aofMark, err
}

// SetAOFMark saves a line of text as the mark; "" removes it. If the disk is too full for a new mark, this is not an error: it is
// written with the next change. A removal must not wait like that, because the old mark would vouch for an outdated file.
func (i *Identity) SetAOFMark(mark string) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if mark == i.aofMark {
		return nil
	}
	i.aofMark = mark
	err := i.write()
	if mark != "" && disk.IsFull(err) {
		return nil
	}
	return err
}
