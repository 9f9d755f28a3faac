// Package consumers makes sure that a lease which ends with a connection has a worker.
//
// A session gives its jobs back when its connection closes. But the job on its way to the worker, or the news of the close, can be lost
// with a leader or a link. So each holder of such a lease regularly lists it to the connection's node, which alone knows the facts:
//
//	the connection is open, and has got the job    the lease stays
//	the job was lost on its way                    it returns, and the delivery does not count
//	the connection has ended                       see End
//	that node is unreachable, or has restarted     the lease stays, because the worker may live
//
// connections.go has these facts, and check.go applies them.
package consumers
