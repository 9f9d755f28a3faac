//go:build !linux

package main

import (
	"errors"
	"time"
)

func runRelay(time.Duration, map[int]int, func()) error {
	return errors.New("a delay needs Linux: use -delays 0")
}
