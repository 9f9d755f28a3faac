// Package route decides at which node a command runs, and what that node must get from the others first. It is the only
// package that does. It keeps no state and sends nothing: its results depend only on the command's [Traits], its
// arguments and a [View]. Package session acts on them.
//
// Read [Of] in route.go first, then needs.go. All arguments have the full names of queues.
package route
