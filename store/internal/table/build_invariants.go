//go:build invariants

package table

// With the build tag invariants, slabs are small, so that many are freed.
const SlabSlots = 4

// checksTransitions makes a transition panic that the table does not have.
const checksTransitions = true
