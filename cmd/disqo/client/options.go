// Package client connects to a broker. It is shared by the commands that talk to a running broker: top, the imports
// and --healthcheck. It has their connection options, the connection, and helpers for reading and describing options.
package client

import (
	"cmp"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/disqo/disqo/client/brokerurl"
)

const (
	// DefaultAddr is the address of a broker with the default configuration.
	DefaultAddr = "127.0.0.1:7711"

	// passwordEnv is the environment variable for the password. Other users of the machine can see the command line,
	// but not the environment.
	passwordEnv = "DISQO_PASSWORD"
)

// Options say how to connect to a broker and how to log in.
type Options struct {
	Addr     string // host:port, or the absolute path of a unix socket. Complete turns a URL into a list of host:port with commas
	User     string // for AUTH; "" for the default user
	Password string // "" to send no AUTH

	TLS       bool
	CACert    string // PEM file with the CA certificates that can sign the broker's certificate; "" for those of the system
	Cert, Key string // PEM files with the certificate and the key of this client; "" for none
	SNI       string // server name to request; the broker's certificate must be for it; "" for the host in Addr
	Insecure  bool   // accept any certificate

	URL     brokerurl.URL // Complete sets it. Without a URL, it has only the addresses
	fromEnv bool
}

// SetAddr takes host:port or a URL from the command line.
func (o *Options) SetAddr(text string) error {
	o.URL.Addrs = strings.Split(text, ",")
	return nil
}

// Flags adds all options except the address to the flags of a command. They have the same names as the options of
// redis-cli.
func (o *Options) Flags(f *flag.FlagSet) {
	f.BoolVar(&o.fromEnv, "from-env", false, "read the broker's URL from the environment variable DISQO_URL; other options override its parts")
	f.StringVar(&o.User, "user", "", "log in with this user `name`")
	f.StringVar(&o.Password, "password", "", "log in with this `password`; prefer the environment variable "+passwordEnv+
		", because other users can see the command line")
	f.BoolVar(&o.TLS, "tls", false, "connect with TLS")
	f.StringVar(&o.CACert, "cacert", "", "PEM `file` with the CA that signed the broker's certificate (default: the system's CAs)")
	f.StringVar(&o.Cert, "cert", "", "PEM `file` with a client certificate; needs --key")
	f.StringVar(&o.Key, "key", "", "PEM `file` with the private key for --cert")
	f.StringVar(&o.SNI, "sni", "", "server `name` to expect in the broker's certificate (default: the host)")
	f.BoolVar(&o.Insecure, "insecure", false, "do not verify the broker's certificate; an attacker could then read the password and all jobs")
}

// Complete fills in what the command line leaves open, first from the URL and then from the environment. It returns an error if the
// options contradict each other.
func (o *Options) Complete() error {
	if err := o.readURL(); err != nil {
		return err
	}
	o.Addr = strings.Join(o.URL.Addrs, ",")
	o.User = cmp.Or(o.User, o.URL.User)
	o.Password = cmp.Or(o.Password, o.URL.Password, os.Getenv(passwordEnv))
	o.TLS = o.TLS || o.URL.TLS
	if !o.Insecure {
		o.CACert = cmp.Or(o.CACert, o.URL.CAFile)
	}
	if strings.Contains(o.Addr, "@") { // other errors would quote the password
		return errors.New("the address of the broker is host:port; to log in, use a URL with disqo://, or --user and " + passwordEnv)
	}
	for _, addr := range o.URL.Addrs {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("the address of the broker is host:port: %w", err)
		}
	}
	if o.User != o.URL.User && o.Password == "" {
		return errors.New("--user goes with a password: set " + passwordEnv)
	}
	return o.CheckTLS()
}

func (o *Options) readURL() (err error) {
	given := o.URL.Addrs
	switch text := strings.Join(given, ","); {
	case strings.Contains(text, "://") && o.fromEnv:
		return errors.New("give a URL or --from-env, not both")
	case strings.Contains(text, "://"):
		o.URL, err = brokerurl.Parse(text)
	case o.fromEnv:
		o.URL, err = brokerurl.FromEnv()
		if given != nil {
			o.URL.Addrs = given
		}
	case given == nil:
		o.URL.Addrs = []string{DefaultAddr}
	}
	return err
}

// CheckTLS returns an error if the options for TLS contradict each other.
func (o *Options) CheckTLS() error {
	switch {
	case !o.TLS && (o.CACert != "" || o.Cert != "" || o.Key != "" || o.SNI != "" || o.Insecure):
		return errors.New("--cacert, --cert, --key, --sni and --insecure go with --tls")
	case (o.Cert == "") != (o.Key == ""):
		return errors.New("--cert and --key go together")
	case o.Insecure && (o.CACert != "" || o.SNI != ""):
		return errors.New("--insecure trusts any certificate: leave out --cacert and --sni, or it")
	}
	return nil
}

// TLSConfig reads the certificate files.
func (o *Options) TLSConfig() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: o.SNI, InsecureSkipVerify: o.Insecure}
	if o.CACert != "" {
		trusted, err := brokerurl.ReadCAs(o.CACert)
		if err != nil {
			return nil, fmt.Errorf("--cacert: %w", err)
		}
		c.RootCAs = trusted
	}
	if o.Cert != "" {
		pair, err := tls.LoadX509KeyPair(o.Cert, o.Key)
		if err != nil {
			return nil, fmt.Errorf("--cert and --key: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// Parse reads a command line. Options can stand before, between and after the other words. Parse returns the other
// words.
func Parse(f *flag.FlagSet, args []string) (words []string, err error) {
	for {
		if err := f.Parse(args); err != nil {
			return nil, err
		}
		if f.NArg() == 0 {
			return words, nil
		}
		words = append(words, f.Arg(0))
		args = f.Args()[1:]
	}
}

// Dashed returns an option with its dashes: -n or --name.
func Dashed(name string) string {
	if len(name) == 1 {
		return "-" + name
	}
	return "--" + name
}
