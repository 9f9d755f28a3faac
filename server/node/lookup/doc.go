// Package lookup finds out which queue has a job. Read FindQueues first; search.go asks the other nodes.
// keys.go finds the job that has a UNIQUE key.
//
// Permissions are about queues, but a job's id has only 16 bits of a hash of its queue, and a user can find a name with the
// same hash. So a node that does not hold a job asks the others which queue has it (ownercall/find.go). A job stays in its
// queue as long as it has its id, so the first node that knows the job settles the question.
//
// A job that changes its node may be missed by both. So it counts as unknown only after two rounds of questions. While a
// node is down, the lookup stays open, and the node is asked when it is back.
package lookup
