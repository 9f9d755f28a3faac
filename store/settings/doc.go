// Package settings has the replicated table: what is valid for the whole cluster, such as pauses, purges, schedules
// and the rules of queues.
//
// Each node keeps the whole table. Any node may change an entry, and the last writer wins. Merging is commutative and
// idempotent, so nodes agree when they have received the same entries, in any order and however often.
//
// This package says what the entries are and how they merge. The store records, sends, repeats and expires them,
// in the same way for all kinds. To add a kind, write a type that implements [Entry], a message and a note of the AOF.
package settings
