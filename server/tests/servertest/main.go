package servertest

import (
	"flag"
	"os"
	"testing"
)

// Main runs the tests of a package that mostly waits for nodes and disks. By default it runs four tests at the same
// time, also on machines with fewer processors. At the end it removes the program that Binary built.
func Main(m *testing.M) {
	if err := flag.Set("test.parallel", "4"); err != nil {
		panic(err)
	}
	m.Run()
	_ = os.RemoveAll(buildDir)
}
