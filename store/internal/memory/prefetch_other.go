//go:build !amd64 && !arm64

package memory

// prefetch does nothing on this processor.
func prefetch(*byte) {}
