// Package unique owns the keys of unique jobs (ADDJOB ... UNIQUE) in one shard, and decides from the answers of all nodes
// which job has a key.
//
// While a queue has a job with a key, no other job with that key is added to it. With FOR, the key stays taken for a time
// after the job was added, even if the job is done by then.
//
// Read table.go first, then answers.go. The package knows jobs only by their ids. The store says when a job ends, writes
// the records (table/keys.go), and asks the other nodes (protocol/key_claims.go).
package unique
