//go:build integration

package store

const stride = 1
