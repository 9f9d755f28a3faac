// Package sentinel has SENTINEL and ROLE, with which clients of Redis Sentinel find a node. broker.Sentinel chooses that
// node.
//
// Read [Sentinel] first.
package sentinel
