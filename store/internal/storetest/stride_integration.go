//go:build integration

package storetest

// Stride makes the tests take all their cases.
const Stride = 1
