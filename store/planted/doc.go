// Package planted has the faults that can be built into the product, to see that
// the tests find them. It takes the build tag planted: without it no fault can be
// chosen, and the compiler removes what asks for one.
//
// Read planted.go first: it lists the faults.
package planted
