//go:build amd64 || arm64

package memory

// prefetch is written in assembly.
//
//go:noescape
func prefetch(word *byte)
