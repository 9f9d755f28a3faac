package cluster

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/disqo/disqo/cluster/network"
)

var (
	// ErrUnknown says that no member has this id, or that the member's address is not known.
	ErrUnknown = errors.New("unknown node")
	// ErrSelf says that the id is this node's own.
	ErrSelf = errors.New("this is the node itself")
	// ErrNoBus says that this node has no bus, so it cannot meet others.
	ErrNoBus = errors.New("this node has no port for the cluster bus: set cluster-port and start it again")
	// ErrClosed says that the cluster was closed.
	ErrClosed = errors.New("the cluster is closed")
)

// NoBus is the BusPort of a node without a bus. Its Join, and the peers of its Identity, must be empty.
const NoBus = -1

// Options configure a Cluster. Identity, NodeTimeout and Log are required.
type Options struct {
	Identity   *Identity // belongs to the caller, who may close it after Close has returned
	Bind       []string  // addresses or host names for the bus; empty = all addresses, or loopback with LoopbackOnly
	ClientPort int       // where this node serves clients
	TLSPort    int       // where this node serves TLS clients; 0 = nowhere. It may be ClientPort
	BusPort    int       // TCP and UDP; 0 = any free port; NoBus = no sockets, the node stays alone

	SentinelPort int // where this node serves clients of Redis Sentinel; 0 = nowhere

	Advertise        string // IP address or host name that others use for this node; "" = find out
	AdvertisePort    int    // client port that others are told; 0 = ClientPort
	AdvertiseBusPort int    // bus port that others are told; 0 = the port that the bus listens on

	Secret       string   // encrypts gossip and links; "" = no encryption
	AlsoSecret   string   // also accepted while the secret is being changed; "" = none
	Name         string   // of the cluster, at most 200 bytes
	Zone         string   // of this node: at most 63 letters, digits, dots, hyphens and underscores; "" = none
	Join         []string // nodes to join: host[:port[@busport]]
	LoopbackOnly bool     // listen on and talk to loopback addresses only

	NodeTimeout func() time.Duration // cluster-node-timeout, at least 1 ms; called often
	Log         *slog.Logger

	// OnChange is called when Members or Peers has changed. One goroutine calls it, without locks. It must not block or call
	// Close.
	OnChange func()
	// OnStrangerForgotten is called without locks when the cluster has forgotten a node that was no member here. It must not block.
	OnStrangerForgotten func(id string)
	// OnAlone is called without locks when Join has found no node, and suggests a cluster of at most two. onlyItself says that it names no
	// other node at all. It may be nil.
	OnAlone func(onlyItself bool)
	// OnLink gets an inbound link. If links are encrypted, the connection is already decrypted. Its first byte is
	// still unread. OnLink must not block.
	OnLink func(net.Conn)
	// Renew closes all links whose connection is stale, inbound and outbound ones, and opens new links for them. It
	// returns within a limited time. If Renew is nil, stale links are just closed.
	Renew func(stale func(net.Conn) bool)
	// Links returns the TLS configuration for links, see LinkTLS, and replaces the one made of Secret. If Links is
	// nil, the one made of Secret is used.
	Links func() *tls.Config
	// Network opens the sockets and looks up names. If it is nil, that of the system is used.
	Network network.Network
}
