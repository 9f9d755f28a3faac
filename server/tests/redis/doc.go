// Package redis compares Disqo with a real redis-server: programs that use lists or sorted sets must not notice a difference.
// The tests have the build tag integration.
package redis
