// Package disk has the file operations that differ between Windows and other systems. Read disk_windows.go for the differences.
package disk
