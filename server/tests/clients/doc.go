// Package clients tests client libraries for Redis with a broker, without any special settings. To run one test:
//
//	go test -tags integration ./server/tests/clients -run TestGoRedis -v
//
// The Go libraries and redis-py run against a real process. For other libraries, replay_test.go sends the commands that
// they send when they connect, as recorded on the network.
//
// If a library returns an unexpected error, or if the library or the broker logs a warning, the test fails.
package clients
