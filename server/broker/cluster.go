package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"time"

	"github.com/disqo/disqo/cluster"
	"github.com/disqo/disqo/cluster/bind"
	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/broker/certs"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node/peers"
)

// OpenBus opens the sockets for other nodes.
func (b *Broker) OpenBus(cfg *config.Config) error {
	port, err := BusPort(cfg, b.Port, len(b.Identity.Peers()))
	if err != nil {
		return err
	}
	links, err := LinkTLS(cfg, b.Log)
	if err != nil {
		return err
	}
	hosts, err := bind.Hosts(cfg.Bind)
	if err != nil {
		return err
	}
	b.Cluster, err = cluster.New(cluster.Options{
		Identity: b.Identity, Bind: hosts, ClientPort: b.Port, TLSPort: b.TLSPort, SentinelPort: b.Sentinel.Port, BusPort: port,
		Advertise: cfg.AdvertiseAddr, AdvertisePort: cfg.AdvertisePort, AdvertiseBusPort: cfg.AdvertiseBusPort,
		Secret: cfg.ClusterSecret, AlsoSecret: cfg.ClusterSecretAlso, Links: links, Name: cfg.ClusterName, Zone: cfg.Zone, Join: cfg.Join,
		LoopbackOnly: cfg.BusIsLoopbackOnly(), NodeTimeout: b.nodeTimeout, Log: b.Log, Network: b.Network,
		OnChange: b.UpdateMembers, OnLink: func(nc net.Conn) { b.Node.Peers.AcceptLink(nc) },
		OnStrangerForgotten: func(id string) { b.Node.Peers.ForgetHolder(id) },
		OnAlone:             func(onlyItself bool) { b.Node.Peers.NoteAlone(onlyItself) },
		Renew:               func(stale func(net.Conn) bool) { b.Node.Peers.RenewLinks(stale) },
	})
	return err
}

// BusPort returns the port of the cluster bus. This is cluster-port, or else the port for clients plus 10000. 0 means
// any free port. A node has no bus (cluster.NoBus) if cluster-port is 0, or if it has neither that nor a TCP port for clients.
func BusPort(cfg *config.Config, clientPort, knownPeers int) (int, error) {
	clients := cfg.Port
	directive := "port"
	if clients == 0 {
		clients = cfg.TLSPort
		directive = "tls-port"
	}
	hasPeers := len(cfg.Join)+knownPeers > 0
	switch port := clientPort + cluster.BusOffset; {
	case cfg.ClusterPort == config.AnyPort:
		return 0, nil
	case cfg.ClusterPort > 0:
		return cfg.ClusterPort, nil
	case cfg.ClusterPort == 0 && hasPeers:
		return 0, errors.New("cluster-port 0 turns the cluster bus off, but this node knows or shall join other nodes: remove that directive, or name a port")
	case cfg.ClusterPort == 0:
		return cluster.NoBus, nil
	case clientPort == 0 && hasPeers:
		return 0, errors.New("this node has no TCP port for clients, and so none for the other nodes that it knows or shall join: set cluster-port")
	case clientPort == 0:
		return cluster.NoBus, nil
	case clients == config.AnyPort:
		return 0, nil
	case port > math.MaxUint16:
		return 0, fmt.Errorf("there is no port %d for the cluster bus, 10000 above %s: set cluster-port", port, directive)
	default:
		return port, nil
	}
}

// Unjoined reports whether the node has the directive join, but knows no other node.
func (b *Broker) Unjoined() bool { return len(b.Config.Get().Join) > 0 && b.Node.Peers.Size() == 1 }

// Unreached is that of the Cluster, which a broker of a simulation does not have.
func (b *Broker) Unreached() []string {
	if b.Cluster == nil {
		return nil
	}
	return b.Cluster.Unreached(b.Node.Shards.Jobs())
}

// RejectedBy is that of the Cluster, like Unreached.
func (b *Broker) RejectedBy() []string {
	if b.Cluster == nil {
		return nil
	}
	return b.Cluster.RejectedBy()
}

// ErrSecondSecret means that cluster-secret-also is set without cluster-secret.
var ErrSecondSecret = errors.New("cluster-secret-also is a second secret and encrypts nothing without cluster-secret")

func (b *Broker) nodeTimeout() time.Duration {
	return time.Duration(b.Config.Get().ClusterNodeTimeout) * time.Millisecond
}

// LinkTLS returns a function that returns the TLS configuration for links between nodes. It returns nil if no
// certificate files are configured.
func LinkTLS(cfg *config.Config, log *slog.Logger) (func() *tls.Config, error) {
	files := certs.Files{Cert: cfg.Path(cfg.ClusterTLSCertFile), Key: cfg.Path(cfg.ClusterTLSKeyFile), CA: cfg.Path(cfg.ClusterTLSCACertFile)}
	switch {
	case files == certs.Files{}:
		return nil, nil
	case files.Cert == "" || files.Key == "" || files.CA == "":
		return nil, errors.New("cluster-tls-cert-file, cluster-tls-key-file and cluster-tls-ca-cert-file need each other")
	}
	store, err := certs.Open(files, tls.RequireAndVerifyClientCert, log)
	if err != nil {
		return nil, fmt.Errorf("cluster-tls-cert-file: %w", err)
	}
	return func() *tls.Config {
		files := store.Current()
		return cluster.LinkTLS(files.Certificates, files.ClientCAs)
	}, nil
}

// majorityRules has the values of cluster-require-majority.
var majorityRules = map[string]quorum.Rule{"no": quorum.Never, "auto": quorum.FromThree, "yes": quorum.Always}

// bus returns the functions that the node uses to reach other nodes. Those that need b.Cluster concern a peer, and the node has none
// before OpenBus.
func (b *Broker) bus(cfg *config.Config) *peers.Bus {
	return &peers.Bus{
		Name:             cfg.ClusterName,
		Zone:             cfg.Zone,
		Joins:            len(cfg.Join)+len(b.Identity.Peers()) > 0,
		Seeds:            cfg.Join,
		IsNew:            b.Identity.IsNew(),
		Dial:             b.dialPeer,
		Probe:            func(id string, answered func()) { b.Cluster.Probe(id, answered) },
		Rule:             majorityRules[cfg.ClusterRequireMajority],
		Voters:           b.Identity.Voters(),
		SaveVoters:       b.Identity.SetVoters,
		Heard:            func(id, host string, port, busPort int) { b.Cluster.UpdateAddress(id, host, port, busPort) },
		Greeted:          func(id string, outdated bool) { b.Cluster.NoteVersion(id, outdated) },
		Published:        func(channel, message []byte) { b.PublishHere(channel, message) },
		EachSubscription: b.eachSubscription,
		Address:          b.busAddress,
		Timeout:          b.nodeTimeout,
		Log:              b.Log,
	}
}

// busAddress returns the address of this node for other nodes. host is "" while it is unknown.
func (b *Broker) busAddress() (host string, port, busPort int) {
	me := b.Cluster.Self()
	return me.Host, me.Port, me.BusPort
}

// UpdateMembers tells the node which other nodes are in the cluster.
func (b *Broker) UpdateMembers() {
	b.membersMu.Lock()
	defer b.membersMu.Unlock()
	members := b.Cluster.Peers()
	list := make([]peers.Peer, len(members))
	for i, m := range members {
		list[i] = peers.Peer{ID: m.ID, Zone: m.Zone, Failed: m.Failed, Leaving: m.Leaving, Replaced: m.Replaced}
		if m.Host != "" {
			list[i].Address = m.Address()
		}
	}
	b.Node.SetPeers(list)
}

// LeaderID returns the id of the leader, or "" while there is none.
func (b *Broker) LeaderID() string {
	if id, ok := b.Node.Leader.ID(); ok {
		return id
	}
	return ""
}

// SetLeaving makes the node leave the cluster, or stay in it. A leaving node accepts no new work. Waiting consumers get
// the error LEAVING.
func (b *Broker) SetLeaving(on bool) error {
	if err := b.Cluster.SetLeaving(on); err != nil {
		return err
	}
	b.Node.Departure.SetLeaving(on)
	b.Log.Info("leaving the cluster", "leaving", on)
	b.Clients.WakeAll()
	return nil
}

// dialPeer opens a link to a member of the cluster.
func (b *Broker) dialPeer(ctx context.Context, id string) (net.Conn, error) {
	nc, err := b.Cluster.Dial(ctx, id)
	if errors.Is(err, cluster.ErrUnknown) {
		err = replication.ErrNoAddress
	}
	return nc, err
}
