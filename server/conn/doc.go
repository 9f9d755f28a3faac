// Package conn connects a socket with its session. It reads commands, lets the session execute them, and sends the
// replies.
//
// Each connection has one goroutine. It executes everything that the client has sent as one batch, and sends the
// replies in one write. If a reply has to wait, another goroutine completes it and wakes this one. Only the goroutine
// of the connection sends replies, or one of its own if the client reads slowly. So a slow client does not delay
// others.
//
// Read conn.go first. The other files are:
//
//	sleep.go      wait for input, or until another goroutine wakes the connection
//	batching.go   let other connections execute their commands before replies are sent
//	output.go     send replies to clients that read slowly
//	pushes.go     close clients that read MONITOR or messages of channels too slowly
//	memory.go     count what the client holds, and wait for memory
//	receipt.go    find out which jobs have arrived at the client
//	proxy.go      say why a connection with a PROXY header is closed
//	forwarded.go  run the commands that another node forwards
//	beanstalk.go serve a client of beanstalkd's protocol
//	http.go       do the same for HTTP clients; http_memory.go counts what they hold
package conn
