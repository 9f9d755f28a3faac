package memory

import (
	"sync"
	"unsafe"
)

// Pool has blocks that can be used again. The garbage collector frees those that nobody takes. T must have no pointers.
// The zero value is empty.
type Pool[T any] struct{ free sync.Pool }

// Get returns a block. It has zeros, or what it had at Put. If the caller is likely to fill it, the system maps all its
// pages at once, which costs less than a fault for each.
func (p *Pool[T]) Get(fills bool) *T {
	if block, ok := p.free.Get().(*T); ok {
		return block
	}
	block := new(T)
	if fills {
		populate(unsafe.Pointer(block), unsafe.Sizeof(*block))
	}
	return block
}

// Put takes a block that is not used any more.
func (p *Pool[T]) Put(block *T) { p.free.Put(block) }

const (
	bodyStep = 1 << 10   // bodies whose lengths differ by less share a pool
	bodyMax  = 256 << 10 // longer ones are not used again
)

var bodies [bodyMax/bodyStep + 1]sync.Pool

// Body returns n bytes with any content.
func Body(n int) []byte {
	if n <= bodyMax {
		if b, ok := bodies[(n+bodyStep-1)/bodyStep].Get().(*[]byte); ok && cap(*b) >= n {
			return (*b)[:n]
		}
	}
	b := make([]byte, n)
	mapHugePage(unsafe.Pointer(unsafe.SliceData(b)), uintptr(n))
	return b
}

// FreeBody takes a result of Body that is not used any more.
func FreeBody(b []byte) {
	if len(b) <= bodyMax {
		bodies[(len(b)+bodyStep-1)/bodyStep].Put(&b)
	}
}

// Prefetch lets the processor load a small value into its cache, and does not wait for it.
//
// It needs assembly, because Go does not export the instruction. The gains are noted at its two uses: index.Index.Expect, and the pops of
// a sorted set.
func Prefetch[T any](value *T) { prefetch((*byte)(unsafe.Pointer(value))) }

// PrefetchEnd does so for the last byte of a value.
func PrefetchEnd[T any](value *T) {
	prefetch((*byte)(unsafe.Add(unsafe.Pointer(value), unsafe.Sizeof(*value)-1)))
}

// StringCost returns what the runtime allocates for a string of n bytes, about.
func StringCost(n int) int64 { return int64(n+n/16+15) &^ 15 }
