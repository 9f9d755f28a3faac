package client_test

import (
	"flag"
	"testing"
)

// The tests mostly wait for leases and timeouts, so many can run at the same time. TestMain is part of the examples.
func init() {
	testing.Init()
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
}
