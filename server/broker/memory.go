package broker

import (
	"math"
	"os"
	"runtime/debug"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node/shards"
)

// collectorExtra is how many bytes the process may use besides the jobs before the garbage collector runs more often.
// It is for connections and their buffers. Operators plan 256 MiB. The rest of that is for the program itself, which the
// collector does not count, and for what is allocated while it runs.
const collectorExtra = 208 << 20

// FitMemory sets the limit of the garbage collector for maxmemory. It warns if the machine has too little memory.
func (b *Broker) FitMemory(cfg *config.Config, used int64) {
	maxMemory := cfg.MaxMemory
	if !b.embedded && os.Getenv("GOMEMLIMIT") == "" { // otherwise the limit is the user's
		debug.SetMemoryLimit(collectorLimit(maxMemory, used, cfg.ExtraClientMemory(), config.MachineMemory().Bytes))
	}
	machine := config.MachineMemory()
	safe := machine.Bytes - machine.Bytes/4
	if tooHigh := maxMemory == 0 || maxMemory > safe; safe > 0 && tooHigh {
		b.Log.Warn("maxmemory leaves too little for connections and for loading: the system may end the broker when jobs fill it; "+
			"half of the limit is safe", "maxmemory", maxMemory, "limit", machine.Bytes, "of", machine.Source)
	}
}

// collectorLimit returns the memory limit for the garbage collector. It is maxmemory or the memory in use, whichever is
// more, plus a quarter for fragmentation. If the limit were lower than the memory in use, the collector would run all
// the time. clients is how much more than usual clients may hold.
func collectorLimit(maxMemory, used, clients, machine int64) int64 {
	limit := int64(math.MaxInt64)
	if needed := max(maxMemory, used); maxMemory > 0 && needed <= math.MaxInt64/2 {
		limit = needed + needed/4 + collectorExtra + min(clients, math.MaxInt64/4)
	}
	if machine > 0 {
		limit = min(limit, machine-machine/8)
	}
	return limit
}

// uncountedMax is the most that Room sets aside for memory that nothing counts, such as the buffers of the AOF and of links.
const uncountedMax = 48 << 20

// Room returns what the jobs leave of the memory that an operator plans for the process. It takes no lock.
func (b *Broker) Room() Room {
	cfg := b.Config.Get()
	used := b.Node.Shards.Used()
	planned := collectorLimit(cfg.MaxMemoryOrStandard(), used, cfg.ExtraClientMemory(), config.MachineMemory().Bytes)
	return roomWithin(planned, used)
}

// freeInMachine returns how many bytes clients can hold besides the jobs before the system may end the process.
func (b *Broker) freeInMachine() int64 {
	return roomWithin(collectorLimit(0, 0, 0, config.MachineMemory().Bytes), b.Node.Shards.Used()).Bytes
}

// modestShare is the part of maxmemory-clients up to which a MULTI counts as an ordinary need of a client.
const modestShare = 5

// listCommandBytes is what a list command of an EXEC takes in a cluster until its copies are confirmed, besides its arguments.
const listCommandBytes = 1 << 10

// FitsTransaction reports whether the machine has the memory to execute the MULTI of a client, whose commands take so many bytes. The
// transactions of other clients may run at the same time, so they count too. An operator who sets maxmemory-clients decides that instead.
func (b *Broker) FitsTransaction(a *Account, bytes, listCommands int) bool {
	m := &b.ClientMemory
	if int64(bytes) <= m.limit.Load()/modestShare || !b.Config.Get().MaxMemoryClients.Auto {
		return true
	}
	more := int64(bytes) - a.Part(PartMulti)
	held := m.total.Load() + m.lent.Load() + more
	commands := m.respParts[PartMulti].Load() + more
	if b.Node.Peers.Size() > 1 {
		held += int64(listCommands) * listCommandBytes
	}
	return held+b.memoryToExecute(commands) <= b.freeInMachine()
}

// memoryToExecute returns what transactions need besides their commands, in bytes. Each byte may become part of a job. Records and
// messages are collected in batches, and copied from there to the AOF or the links.
func (b *Broker) memoryToExecute(commands int64) int64 {
	logs := b.Node.Shards.Journal() != nil
	sends := b.Node.Peers.Size() > 1
	var batches int64
	switch {
	case logs && sends:
		batches = 3 // the batch of records is garbage before the links get the messages
	case logs || sends:
		batches = 2
	}
	return commands + batches*min(commands, shards.AtomicAOFBytes)
}

func roomWithin(planned, used int64) Room {
	uncounted := min(planned/12, uncountedMax)
	fragments := used / 16
	return Room{Bytes: planned - uncounted - used - fragments, Margin: uncounted / 4}
}

// MemorySource says where the value of maxmemory comes from.
func MemorySource(maxMemory int64) string {
	if d := config.DefaultMaxMemory(); maxMemory == d.Bytes {
		return d.Source
	}
	return "the configuration"
}
