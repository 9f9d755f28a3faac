package backend

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/server/config"
)

// broadcasts has the queues with the RestMQ policy "broadcast". It keeps them in a file, so that they are the same
// after a restart. The file has one quoted name per line.
type broadcasts struct {
	file  string
	mu    sync.Mutex // held while the file is written
	names atomic.Pointer[map[string]bool]
}

// broadcastsMax limits the file, in bytes.
const broadcastsMax = 512 << 10

func readBroadcasts(file string) (*broadcasts, error) {
	text, err := config.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	names := map[string]bool{}
	for line := range strings.Lines(text) {
		name, err := strconv.Unquote(strings.TrimSpace(line))
		if err != nil {
			return nil, fmt.Errorf("%s: %.100q is no quoted name of a queue", file, line)
		}
		names[name] = true
	}
	b := &broadcasts{file: file}
	b.names.Store(&names)
	return b, nil
}

func (b *broadcasts) has(queue string) bool { return (*b.names.Load())[queue] }

// set adds a queue or removes it. On error, nothing has changed.
func (b *broadcasts) set(queue string, all bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.has(queue) == all {
		return nil
	}
	names := maps.Clone(*b.names.Load())
	delete(names, queue)
	if all {
		names[queue] = true
	}
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(names)) {
		text.WriteString(strconv.QuoteToASCII(name) + "\n")
	}
	if text.Len() > broadcastsMax {
		return fmt.Errorf("there are too many queues with the policy broadcast: their names have a fixed limit of %d bytes", broadcastsMax)
	}
	if err := config.ReplaceFile(b.file, []byte(text.String())); err != nil {
		return fmt.Errorf("the policy cannot be saved: %w", err)
	}
	b.names.Store(&names)
	return nil
}
