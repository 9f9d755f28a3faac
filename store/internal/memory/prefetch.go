//go:build amd64 || arm64

package memory

// Prefetch lets the processor load a word into its cache, and does not wait for it.
//
//go:noescape
func Prefetch(word *uint64)
