// Package arg parses the arguments of commands: keywords, numbers and job IDs. It has no state.
//
// Read words.go first. usage.go explains a wrong argument to the client.
package arg
