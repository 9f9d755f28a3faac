package servertest

import (
	"flag"
	"os"
	"strconv"
	"testing"
)

// Main runs the tests of a package that mostly waits for nodes and disks. By default it runs four tests at the same
// time, also on machines with fewer processors. At the end it removes the program that Binary built.
func Main(m *testing.M) { MainParallel(m, 4) }

// MainParallel is like Main, but by default it runs n tests at the same time. It is for packages with many tests that
// wait for timeouts and compute little.
func MainParallel(m *testing.M, n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(n)); err != nil {
		panic(err)
	}
	m.Run()
	_ = os.RemoveAll(buildDir)
}
