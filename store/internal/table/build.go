//go:build !invariants

package table

// SlabSlots is the number of slots that are allocated and freed together.
const SlabSlots = 1024

const checksTransitions = false
