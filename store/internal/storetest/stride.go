//go:build !integration

package storetest

// Stride makes the tests with very many cases take only each eleventh. With the build tag integration, they take all.
const Stride = 11
