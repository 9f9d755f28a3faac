//go:build !integration

package store

// stride makes the tests with very many cases take only each eleventh. With the build tag integration, they take all.
const stride = 11
