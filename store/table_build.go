//go:build !invariants

package store

const slabSlots = 1024

const checksTransitions = false
