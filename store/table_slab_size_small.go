//go:build invariants

package store

// With the build tag invariants, slabs are small, so that many are freed.
const slabSlots = 4
