package config

import (
	"errors"
	"math"
	"strconv"
	"strings"

	sizes "github.com/disqo/disqo/server/internal/size"
)

// ClientsLimit is the value of maxmemory-clients. The zero value means no limit.
type ClientsLimit struct {
	Auto    bool  // the limit follows maxmemory and the limits for one client
	Percent int   // of maxmemory, 1..100; 0 = see Bytes
	Bytes   int64 // 0 = no limit
}

const (
	// standardClientMemory is what "auto" grants besides an eighth of maxmemory. It is enough for one client with a full
	// output buffer and another reply of the largest size, and leaves the garbage collector room in the 256 MiB that an
	// operator plans besides the jobs.
	standardClientMemory = 144 * mb
	// leastClientMemory is the lowest limit, as in Redis. With less, clients could not even send the command that raises it.
	leastClientMemory = 128 * kb
)

// ClientMemory returns how many bytes all clients together may hold, or 0 if there is no limit.
func (c *Config) ClientMemory() int64 {
	limit := c.MaxMemoryClients.Bytes
	switch l := c.MaxMemoryClients; {
	case l.Auto:
		limit = c.autoClientMemory(MachineMemory().Bytes)
	case l.Percent > 0:
		limit = c.MaxMemory / 100 * int64(l.Percent)
	}
	if limit == 0 {
		return 0
	}
	return max(limit, leastClientMemory)
}

// LeastClientMemory returns how far ClientMemory may shrink when jobs fill a small machine. Clients can then still move the largest
// job. A limit that the operator has set does not shrink.
func (c *Config) LeastClientMemory() int64 {
	if !c.MaxMemoryClients.Auto {
		return c.ClientMemory()
	}
	return min(c.ClientMemory(), max(MachineMemory().Bytes/4, 3*c.MaxJobSize*3/2))
}

// ExtraClientMemory returns by how many bytes the configuration raises the limit for clients above the usual one.
func (c *Config) ExtraClientMemory() int64 { return max(0, c.ClientMemory()-c.usualClientMemory()) }

// LendsMemory reports whether a large reply may use free memory beyond ClientMemory. A limit that the operator has set is strict.
func (c *Config) LendsMemory() bool { return c.MaxMemoryClients.Auto || c.ClientMemory() == 0 }

// RangeLimit returns the largest size of a reply to LRANGE, ZRANGE and the like, in bytes. The default of
// client-output-buffer-limit does not restrict it.
func (c *Config) RangeLimit() int {
	const unlimited = math.MaxInt / 2
	if hard := c.ClientOutputBufferLimit.Hard; hard > 0 && hard != defaultOutputLimit().Hard {
		return int(min(hard, unlimited))
	}
	return unlimited
}

func (c *Config) usualClientMemory() int64 { return standardClientMemory + c.MaxMemoryOrStandard()/8 }

// autoClientMemory returns the limit for "auto" in a process that can use machine bytes; 0 means unknown. If an operator
// raises a limit for one client, the result grows so that a client can reach that limit.
func (c *Config) autoClientMemory(machine int64) int64 {
	limit := c.usualClientMemory()
	if machine > 0 {
		limit = min(limit, machine/4)
	}
	output := &c.ClientOutputBufferLimit
	largest := max(c.MultiMaxBytes, output.Hard, output.PubSub.Hard, c.ClientInputBufferLimit, 3*c.MaxJobSize)
	return max(limit, min(largest, unboundedBytes/16)*3/2)
}

// MaxMemoryOrStandard returns maxmemory, or 1 GiB if there is no limit. Other limits are derived from it.
func (c *Config) MaxMemoryOrStandard() int64 {
	if c.MaxMemory == 0 {
		return standardMaxMemory
	}
	return c.MaxMemory
}

var errClientsLimit = errors.New("must be auto, a number of bytes with an optional unit (b k kb m mb g gb), or a percentage of maxmemory up to 100%")

// clientsLimit is "auto", a size, or a percentage.
func clientsLimit(field func(*Config) *ClientsLimit) codec {
	k := singleValue(field, ClientsLimit{Auto: true}, "auto, bytes, or 0%..100% of maxmemory", readClientsLimit,
		func(l ClientsLimit) string { return l.text(sizes.Format) })
	k.show = func(c *Config) string {
		return field(c).text(func(n int64) string { return strconv.FormatInt(n, 10) })
	}
	return k
}

func readClientsLimit(s string) (ClientsLimit, error) {
	if strings.EqualFold(s, "auto") {
		return ClientsLimit{Auto: true}, nil
	}
	var l ClientsLimit
	var err error
	if number, ok := strings.CutSuffix(s, "%"); ok {
		l.Percent, err = readNumber(number, 0, 100)
	} else {
		l.Bytes, err = sizes.Parse(s)
	}
	if err != nil {
		return l, errClientsLimit
	}
	return l, nil
}

func (l ClientsLimit) text(size func(int64) string) string {
	switch {
	case l.Auto:
		return "auto"
	case l.Percent > 0:
		return strconv.Itoa(l.Percent) + "%"
	}
	return size(l.Bytes)
}
