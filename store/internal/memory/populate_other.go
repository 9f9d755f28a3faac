//go:build !linux

package memory

import "unsafe"

func populate(unsafe.Pointer, uintptr) {}

func mapHugePage(unsafe.Pointer, uintptr) {}
