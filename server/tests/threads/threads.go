// Package threads gives four threads to each broker that a test starts, in the test's process or in another one. By
// default a broker on two processors runs one thread, and that hides races between clients.
//
// Importing the package is enough, and servertest does so. A test of one thread passes "--procs", "1" to
// servertest.Exec. Benchmarks keep the defaults, because they measure what users get.
package threads

import (
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Count is the number of threads that run Go code in a broker of a test.
const Count = 4

func init() {
	if slices.ContainsFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, "-test.bench") }) {
		return
	}
	testing.Init() // first, so that the default of -parallel remains the number of processors
	runtime.GOMAXPROCS(Count)
	// Unlike the directive procs, the environment also reaches the brokers that scripts and tools start.
	if err := os.Setenv("GOMAXPROCS", strconv.Itoa(Count)); err != nil {
		panic(err)
	}
}
