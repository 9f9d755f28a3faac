// Package sentinel tests sentinel-port: its replies, who may use it, and that real clients of Redis Sentinel fail over.
// The tests with client libraries have the build tag integration:
//
//	go test -tags integration ./server/tests/sentinel -run TestFailover -v
//
// Debian has no package of Jedis, so jedis_test.go sends the commands of its JedisSentinelPool instead.
package sentinel
