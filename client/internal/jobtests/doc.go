// Package jobtests tests package client against a broker in the same process. It has only tests.
//
// They are not in package client, because go mod tidy would add all modules of the broker to the go.sum of each program that uses it.
package jobtests
