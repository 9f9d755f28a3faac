//go:build cpuprofile

package main

import (
	"log"
	"os"
	"runtime/pprof"
)

// startCPUProfile records a CPU profile in a new file in the working directory, until stop is called.
func startCPUProfile() (stop func()) {
	file, err := os.CreateTemp(".", "cpu-*.prof")
	if err == nil {
		err = pprof.StartCPUProfile(file)
	}
	if err != nil {
		log.Fatalf("starting the CPU profile: %v", err)
	}
	return func() {
		pprof.StopCPUProfile()
		if err := file.Close(); err != nil {
			log.Fatalf("writing the CPU profile: %v", err)
		}
	}
}
