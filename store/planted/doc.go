// Package planted has the mutations: bugs that can be built into the product, to see that
// the tests find them. It takes the build tag planted: without it no mutation can be
// chosen, and the compiler removes what asks for one.
//
// Read planted.go first: it lists the mutations.
package planted
