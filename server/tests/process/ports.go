package process

import (
	"math/rand/v2"
	"net"
	"runtime"
	"strconv"
	"sync"
	"syscall"
)

// busOffset is the distance from the port for clients to that of the cluster bus.
const busOffset = 10_000

// reserved has a UDP socket on each of the latest ports of FreePort. A broker needs only TCP there. So tests in other processes
// see that the port is taken, even while its broker is down.
var reserved struct {
	sync.Mutex
	sockets [128]*net.UDPConn
	next    int
}

// FreePort returns a port for clients that is free on 127.0.0.1, as is the port of the cluster bus, which is 10000
// higher. Neither the system nor another call gives them away, so a broker can be restarted there.
func FreePort() int {
	for {
		port := 12_000 + rand.IntN(10_000)
		if reserve(port) && portsAreFree(port) {
			return port
		}
	}
}

// reserve takes a port in place of the oldest one. It returns false if the port is already reserved.
func reserve(port int) bool {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		return false
	}
	reserved.Lock()
	defer reserved.Unlock()
	if oldest := reserved.sockets[reserved.next]; oldest != nil {
		_ = oldest.Close()
	}
	reserved.sockets[reserved.next] = socket
	reserved.next = (reserved.next + 1) % len(reserved.sockets)
	return true
}

// portsAreFree reports whether a broker could listen on this port, and with TCP and UDP on its bus port.
// Another program can still take a port before the broker does.
func portsAreFree(port int) bool {
	// A child that is forked now would keep these listeners open until it runs its program, and seem to be the broker. On some
	// other systems, package net takes this lock itself.
	if runtime.GOOS == "linux" {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	bus := net.JoinHostPort("127.0.0.1", strconv.Itoa(port+busOffset))
	for _, addr := range []string{net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), bus} {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			return false
		}
		_ = l.Close()
	}
	u, err := net.ListenPacket("udp", bus)
	if err == nil {
		_ = u.Close()
	}
	return err == nil
}
