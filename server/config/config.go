package config

import (
	"path/filepath"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/config/rules"
	"github.com/disqo/disqo/store/model"
)

// Config is an immutable snapshot of all directives. It may be kept and shared; nobody may change it, including its
// slices. All sizes are in bytes. The defaults are in the tables of directives, see [Default].
//
// The comments without a field are the headings of docs/reference/configuration.md.
type Config struct {
	// Network.

	Port           int      // TCP port for clients, 0..65535 or AnyPort; 0 = none
	Bind           []string // at most 16 words for package bind; empty = all
	UnixSocket     string   // path of a unix socket for clients, see Path; "" = none
	UnixSocketPerm uint32   // permission bits of the unix socket, 0..0777; 0 = decided by the umask
	TCPBacklog     int      // no effect: Go uses the kernel's somaxconn
	TCPKeepalive   int      // seconds between keepalive probes; 0 = no probes
	Timeout        int      // seconds after which an idle client is closed; 0 = never
	MaxClients     int      // connections at the same time, 1..1048576
	ProtectedMode  bool     // without a password, serve only loopback clients

	// Identity and access.

	RequirePass    string    // an additional password of the default user, at most 512 bytes; "" = none
	User           acl.Users // users that were created or changed; use Account to look one up
	ACLLogMaxLen   int       // events kept for ACL LOG, 0..1048576; 0 = none
	TLSPort        int       // TCP port for TLS clients, -1..65535 or AnyPort; 0 or -1 = none
	TLSCertFile    string    // see Path; PEM
	TLSKeyFile     string    // see Path; PEM
	TLSCACertFile  string    // see Path; PEM; "" = none
	TLSAuthClients string    // whether clients need a certificate: "no", "optional" or "yes"
	HTTPPort       int       // TCP port for HTTP, -1..65535 or AnyPort; 0 or -1 = none
	SentinelPort   int       // TCP port for clients of Redis Sentinel, 0..65535 or AnyPort; 0 = none
	SentinelName   string    // the name of the master there, 1 to 200 bytes
	SentinelPass   string    // the password there, at most 512 bytes; "" = none

	BeanstalkPort int    // TCP port for clients of beanstalkd, 0..65535 or AnyPort; 0 = none
	BeanstalkUser string // the user that they act as; "" = the default user

	SentinelAnnounceHostnames bool // sentinel-port names a node by its AdvertiseAddr, if that is a host name

	Dashboard     string   // "yes", "ro" (pages without buttons that change something) or "no"
	RenameCommand []Rename // renamed and disabled commands, sorted by From; all apply at once

	// Process.

	Profile         string // "production" or "disque"; Load has applied it to the other fields, so read those
	Dir             string // absolute path; relative paths start here, see Path; exists
	LogFile         string // see Path; "" = standard error
	LogLevel        string // "debug", "verbose", "notice" or "warning"
	LogFormat       string // "text" or "json"
	PidFile         string // see Path; "" = none is written
	Daemonize       bool   // always false: "yes" is an error
	Procs           int    // threads that run Go code, 0..4096; 0 = GOMAXPROCS of the environment, or all allowed processors but one of the host
	ShutdownDelay   int    // seconds to keep serving clients after SIGTERM, 0..86400; 0 = stop at once
	ShutdownTimeout int    // seconds that SHUTDOWN waits for work in progress, 0..86400; 0 = do not wait

	// Memory and jobs.

	MaxMemory        int64        // for jobs and queues; 0 = no limit
	MaxMemoryClients ClientsLimit // for what all clients hold together; see ClientMemory
	MaxMemoryPolicy  string       // when memory is full: "acks" (drop jobs that can never be delivered again) or "noeviction"
	MaxJobSize       int64        // largest body of a job, 1kb..512mb
	MaxQueueName     int          // longest queue name in bytes, 1..65535
	MaxQueues        int          // queues at the same time, 1..1000000000
	Queue            []rules.Setting
	Databases        int // name spaces for SELECT, 1 or more

	DefaultBackoff  Backoff // for jobs that have no BACKOFF from ADDJOB or QSET
	DefaultOnExpire string  // for queues without ONEXPIRE: "drop" or "dead"

	// What one client may ask for.

	MaxArguments            int          // arguments of one command, 16..1048576
	MaxInlineSize           int64        // size of one inline command, 1kb..1mb
	UnauthMaxArguments      int          // arguments of one command before AUTH, 3..65536
	UnauthMaxBulk           int64        // longest argument before AUTH, 1kb..512mb
	UnauthOutputLimit       int64        // a client with more unread replies before AUTH is closed, 1kb..512mb
	AuthTimeout             int          // seconds that a client may be silent before AUTH, 0..86400; 0 = no limit
	CommandTimeout          int          // seconds from the first byte of a command to the last, 0..86400; 0 = no limit
	ClientWriteTimeout      int          // seconds without progress after which a write fails, 1..86400
	ClientInputBufferLimit  int64        // unparsed input that is kept in addition to one command, 16kb..1gb
	ClientOutputBufferLimit OutputLimits // replies that a client has not read
	MultiMaxCommands        int          // commands that one MULTI may queue, 1..1048576
	MultiMaxBytes           int64        // size of the commands that one MULTI may queue, 1kb..1gb

	// Cluster.

	ClusterConfigFile  string // file with this node's ID and the nodes it knows, see Path; never ""
	ReplaceLostAfter   int    // seconds after which a failed node is lost, 0..86400; 0 = never
	ReplaceRate        int64  // bytes per second of new copies
	ClusterNodeTimeout int    // milliseconds of silence after which a node is suspected to be down, 1 or more

	ClusterRequireMajority string // auto, yes or no
	CommandScope           string // what commands without LOCAL or CLUSTER cover: "node" or "cluster"

	Join                 []string // where to find the cluster: host[:port[@busport]], port 7711 by default; at most 64, sorted
	AdvertiseAddr        string   // IP address or host name at which other nodes reach this one; "" = detect it
	AdvertisePort        int      // client port that this node announces to others, 0..65535; 0 = Port
	AdvertiseBusPort     int      // port of the bus that this node announces to others, 0..65535; 0 = the one that it listens on
	ClusterPort          int      // TCP and UDP port of the bus, -1..65535 or AnyPort; 0 = none, -1 = client port + 10000
	ClusterSecret        string   // shared by all nodes, at most 512 bytes; "" = none. Never shown.
	ClusterSecretAlso    string   // a second secret that is accepted too, at most 512 bytes; "" = none. Never shown.
	ClusterTLSCertFile   string   // see Path; PEM; "" = certificates for links are derived from ClusterSecret
	ClusterTLSKeyFile    string   // see Path; PEM
	ClusterTLSCACertFile string   // see Path; PEM
	ClusterName          string   // must be the same on all nodes, at most 200 bytes
	Zone                 string   // shared by nodes that may fail together, at most 63 bytes; "" = none
	ClusterProtectedMode bool     // without ClusterSecret, use only loopback addresses for the bus
	DefaultReplicate     int      // copies of a job, 1..65535
	DefaultSync          int      // copies that exist before ADDJOB is answered, 1..65535

	// Observation.

	SlowlogLogSlowerThan    int // microseconds after which a command is logged; 0 = log all, -1 = none
	SlowlogMaxLen           int // entries kept, 0..1048576; 0 = none
	LatencyMonitorThreshold int // milliseconds after which an event is recorded; 0 = off

	// The append-only file (AOF).

	AppendOnly               bool   // keep jobs on disk, see AOFDir
	AppendFsync              string // "auto", "always", "everysec" or "no"
	AutoAOFRewritePercentage int    // garbage that starts a rewrite, in per cent of the live data; 0 = never
	AutoAOFRewriteMinSize    int64  // smaller logs are not rewritten
	AOFSegmentSize           int64  // size of each file unless the disk is small, 1mb..1gb
	AOFLoadTruncated         bool   // start even if the end of the AOF is incomplete
	AOFEnqueueJobsOnce       bool   // at the next start, load the AOF and queue at once the jobs that were queued

	// Accepted for compatibility, no effect.

	AppendFilename             string // a file name, not a path
	HZ                         int    // clamped to 1..500
	WatchdogPeriod             int    // milliseconds
	MaxMemorySamples           int
	ActiveRehashing            bool
	NoAppendFsyncOnRewrite     bool
	AOFRewriteIncrementalFsync bool
	SyslogEnabled              bool
	SyslogIdent                string
	SyslogFacility             string // "user" or "local0".."local7"
}

// OutputLimits has the limits of all classes of clients.
type OutputLimits struct {
	OutputLimit             // of normal clients
	PubSub      OutputLimit // of clients that have subscribed to channels
}

// OutputLimit limits the replies that a client has not read.
//
// When a normal client reaches Hard, the server reads no more commands from it. If the client then reads nothing for
// ClientWriteTimeout, it is closed. A client that keeps reading loses nothing, even if it is slow.
//
// A client with subscriptions is closed when it reaches Hard, or has been above Soft for SoftSeconds.
type OutputLimit struct {
	Hard        int64 // bytes; 0 = no limit
	Soft        int64 // bytes; 0 = no limit. No effect for normal clients
	SoftSeconds int   // no effect for normal clients
}

// Rename gives a command another name.
type Rename struct {
	From string // the original name, in any case
	To   string // the new name; "" = the command is disabled
}

// Default returns a new Config with the default of every directive. Dir is the working directory.
func Default() *Config {
	c := new(Config)
	for i := range table {
		table[i].reset(c)
	}
	return c
}

// Account returns the user with this name, or nil. The default user always exists.
func (c *Config) Account(name string) *acl.User {
	if u := c.User.Get(name); u != nil || name != acl.DefaultName {
		return u
	}
	return acl.Default
}

// HasPassword reports whether h is the hash of a password of this user. For the default user, requirepass counts too.
func (c *Config) HasPassword(u *acl.User, h acl.Hash) bool {
	if u.Name == acl.DefaultName && c.RequirePass != "" {
		u = u.WithPassword(acl.HashOf([]byte(c.RequirePass)))
	}
	return u.Has(h)
}

// NeedsNone reports whether the user can log in without a password.
func (c *Config) NeedsNone(u *acl.User) bool {
	return u.On && u.NoPass && (u.Name != acl.DefaultName || c.RequirePass == "")
}

// Open reports whether new clients are logged in as the default user without a password.
func (c *Config) Open() bool { return c.NeedsNone(c.Account(acl.DefaultName)) }

// ServesTLS reports whether there is a port for TLS clients.
func (c *Config) ServesTLS() bool { return c.TLSPort > 0 }

// ServesHTTP reports whether there is a port for HTTP.
func (c *Config) ServesHTTP() bool { return c.HTTPPort > 0 }

// OnlyTLS reports whether clients can connect over TCP only with TLS, because both ports are the same.
func (c *Config) OnlyTLS() bool { return c.TLSPort == c.Port && c.Port > 0 && c.Port < AnyPort }

// JobPolicy returns default-backoff and default-onexpire for the store.
func (c *Config) JobPolicy() model.Policy {
	return model.Policy{BackoffFirst: c.DefaultBackoff.First, BackoffMax: c.DefaultBackoff.Max, KeepsExpired: c.DefaultOnExpire == "dead"}
}

// AOFDir returns the directory of the append-only file. It changes with Dir.
func (c *Config) AOFDir() string { return c.Path("appendonlydir") }

// Path returns the path to use for a path from the configuration. Relative paths start at Dir; absolute and empty ones
// are returned unchanged. CONFIG SET dir affects the relative paths of files that are opened later.
func (c *Config) Path(name string) string {
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(c.Dir, name)
}

// BusIsLoopbackOnly reports whether the node may talk to peers only on its own machine.
func (c *Config) BusIsLoopbackOnly() bool { return c.ClusterProtectedMode && c.ClusterSecret == "" }
