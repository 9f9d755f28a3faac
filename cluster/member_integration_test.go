//go:build integration

package cluster

import "strconv"

func itoa(n int) string { return strconv.Itoa(n) }
