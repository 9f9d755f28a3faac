package cluster

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/aof/disk"
	"github.com/disqo/disqo/aof/filelock"
)

// IDLen is the length of a node id: 160 bits, written as hexadecimal digits.
const IDLen = 40

// ErrInUse says that another process uses this identity.
var ErrInUse = errors.New("in use by another process; give each node a dir of its own")

// fileBytesMax limits nodes.conf. It is enough for many times the largest cluster.
const fileBytesMax = 4 << 20

// Identity is what nodes.conf holds: the id of this node, whether the node is leaving the cluster, and the other
// nodes that it knew last. The file has one line for each node, in the format of CLUSTER NODES, and this node's line
// comes first. A lock file keeps a second process out. Safe for concurrent use.
type Identity struct {
	path    string
	lock    io.Closer
	created bool                   // there was no file
	voters  atomic.Pointer[string] // not under mu, which is held while the disk is written
	unsaved chan struct{}          // wakes Cluster.saveLoop

	mu     sync.Mutex
	self   Member
	peers  []Member
	roster savedRoster
	stored bool // the id is on disk

	aofMark string // see SetAOFMark
}

// OpenIdentity reads the identity from the file at path. If there is no file, it creates a new identity. Close
// releases it.
func OpenIdentity(path string) (*Identity, error) {
	lock, err := filelock.Lock(path + ".lock")
	switch {
	case errors.Is(err, filelock.ErrHeld):
		return nil, fmt.Errorf("%s: %w", path, ErrInUse)
	case errors.Is(err, errors.ErrUnsupported): // on this system, nothing stops a second process
		lock = io.NopCloser(nil)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	i := &Identity{path: path, lock: lock, unsaved: make(chan struct{}, 1)}
	if err := i.load(); err != nil {
		_ = lock.Close()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return i, nil
}

// Close releases the identity for other processes.
func (i *Identity) Close() error { return i.lock.Close() }

// load reads the file. If there is none, it creates a new identity.
func (i *Identity) load() error {
	file, err := os.Open(i.path)
	if errors.Is(err, fs.ErrNotExist) {
		i.self = Member{ID: newID(), Self: true}
		i.created = true
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	text, err := io.ReadAll(io.LimitReader(file, fileBytesMax+1))
	if err != nil {
		return err
	}
	if len(text) > fileBytesMax {
		return fmt.Errorf("longer than %d bytes; restore the file, or remove it to start as a new node", fileBytesMax)
	}
	i.stored = true
	return i.parse(string(text))
}

// parse reads the lines of the file.
func (i *Identity) parse(text string) error {
	seen := map[string]bool{}
	n := 0
	for line := range strings.SplitSeq(text, "\n") {
		n++
		line = strings.TrimSpace(line)
		i.parseVoters(line)
		if mark, ok := strings.CutPrefix(line, aofMarkPrefix); ok {
			i.aofMark = mark
		}
		if line == "" || strings.HasPrefix(line, "vars") {
			i.roster.parse(line)
			parseName(line, i.peers)
			continue
		}
		m, err := parseMember(line)
		secondSelf := m.Self && i.self.Self
		duplicate := seen[m.ID] || secondSelf
		if err == nil && duplicate {
			err = errors.New("stands there twice")
		}
		if err != nil {
			return fmt.Errorf("line %d: %.80q %w; restore the file, or remove it to start as a new node", n, line, err)
		}
		seen[m.ID] = true
		if m.Self {
			i.self = m
		} else if !m.Handshake {
			i.peers = append(i.peers, m)
		}
	}
	if !i.self.Self {
		return errors.New("it does not say who this node is; restore the file, or remove it to start as a new node")
	}
	return nil
}

// IsNew reports whether the node had no nodes.conf when it started.
func (i *Identity) IsNew() bool { return i.created }

// ID returns the node's id.
func (i *Identity) ID() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.self.ID
}

// bus returns the address of the node's bus when the file was last written. It is not valid if it was unknown.
func (i *Identity) bus() netip.AddrPort {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.self.bus()
}

// Leaving reports whether the node is leaving the cluster.
func (i *Identity) Leaving() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.self.Leaving
}

// SetLeaving sets whether the node is leaving the cluster. After an error, nothing has changed.
func (i *Identity) SetLeaving(on bool) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	old := i.self.Leaving
	i.self.Leaving = on
	if err := i.write(); err != nil {
		i.self.Leaving = old
		return err
	}
	return nil
}

// Renew creates a new id, saves it and returns it. After an error, the old id stays.
func (i *Identity) Renew() (string, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	old := i.self.ID
	i.self.ID = newID()
	if err := i.write(); err != nil {
		i.self.ID = old
		return "", err
	}
	return i.self.ID, nil
}

// Save writes the identity of a node that serves clients on port. If the disk is full but the id is already on disk,
// this is not an error: the rest is written with the next change.
func (i *Identity) Save(port int) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.self.Port = port
	err := i.write()
	if i.stored && disk.IsFull(err) {
		return nil
	}
	return err
}

// Peers returns the other nodes that were known when the file was last written.
func (i *Identity) Peers() []Member {
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.Clone(i.peers)
}

// saveMembers writes the members and the roster. The id and the leaving flag in self are ignored: Identity
// keeps its own.
func (i *Identity) saveMembers(self Member, peers []Member, roster savedRoster) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	self.ID = i.self.ID
	self.Leaving = i.self.Leaving
	i.self = self
	i.peers = slices.Clone(peers)
	i.roster = roster
	return i.write()
}

// Line returns this node's line of CLUSTER NODES, without its line feed.
func (i *Identity) Line() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return Format(i.self, 0, 0, false, true)
}

// text returns what the file should contain.
func (i *Identity) text() string {
	var b strings.Builder
	b.WriteString(Format(i.self, 0, 0, false, true) + "\n")
	for _, m := range i.peers {
		b.WriteString(Format(m, 0, 0, false, false) + "\n")
	}
	if voters := i.Voters(); voters != "" {
		b.WriteString(votersPrefix + voters + "\n")
	}
	if i.aofMark != "" {
		b.WriteString(aofMarkPrefix + i.aofMark + "\n")
	}
	b.WriteString(formatNames(i.peers))
	b.WriteString(i.roster.format())
	return b.String()
}

// write replaces the file. After a crash, the file has either its old or its new content.
func (i *Identity) write() error {
	text := i.text()
	if old, err := os.ReadFile(i.path); err == nil && string(old) == text {
		return nil // a node can start on a full disk
	}
	tmp, err := os.CreateTemp(filepath.Dir(i.path), filepath.Base(i.path)+".*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(tmp.Name()) }()
	_, err = tmp.WriteString(text)
	if e := tmp.Sync(); err == nil {
		err = e
	}
	if e := tmp.Close(); err == nil {
		err = e
	}
	if err != nil {
		return err
	}
	if err := os.Rename(tmp.Name(), i.path); err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(i.path))
}

// ValidID reports whether s has the form of a node id.
func ValidID(s string) bool {
	raw, err := hex.DecodeString(s)
	return err == nil && len(raw)*2 == IDLen && s == strings.ToLower(s)
}

func newID() string {
	raw := make([]byte, IDLen/2)
	_, _ = rand.Read(raw) // crypto/rand.Read never returns an error
	return hex.EncodeToString(raw)
}

// rawID returns the bytes of an id.
func rawID(id string) []byte {
	raw, _ := hex.DecodeString(id) // ids are hexadecimal
	return raw
}
