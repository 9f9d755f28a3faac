//go:build !linux

package sim

// useHugePages has an effect only on Linux.
func useHugePages() {}
