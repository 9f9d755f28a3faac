// Package processes has the tests that need brokers in their own processes: signals, exit codes, memory limits and the kernel's
// sockets. Tests of the cluster's logic belong in package clustered, which runs them in virtual time.
//
// A forked child holds copies of all sockets and file locks until it runs its program. That would disturb brokers within the test's
// process, so this package starts none.
package processes
