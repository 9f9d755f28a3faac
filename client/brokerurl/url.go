// Package brokerurl reads the URL of a cluster, as docs/reference/url.md describes it. Package client and Disqo's programs share it, so it
// needs only the standard library. Applications use client.FromURL and client.FromEnv instead.
//
// No error quotes the URL, because any part of a mistyped one may belong to the password.
package brokerurl

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
)

const (
	variable    = "DISQO_URL"
	defaultPort = "7711"
	defaultURL  = "disqo://127.0.0.1:" + defaultPort
)

// URL says where a cluster is, and how to log in.
type URL struct {
	Addrs       []string // host:port of each node, in the order of the URL
	User        string   // "": the default user
	Password    string
	TLS         bool
	CAFile      string // "": the system's certificates
	Spread      bool
	NoDiscovery bool
}

// FromEnv reads the environment variable DISQO_URL. If that is unset or empty, the URL is disqo://127.0.0.1:7711.
func FromEnv() (URL, error) {
	u, err := Parse(cmp.Or(strings.TrimSpace(os.Getenv(variable)), defaultURL))
	if err != nil {
		return u, fmt.Errorf("%s: %w", variable, err)
	}
	return u, nil
}

// Parse reads a URL such as disqos://app:s3cret@10.0.0.1,10.0.0.2:7712?spread=true.
func Parse(text string) (URL, error) {
	var u URL
	given := options{}
	for node := range strings.SplitSeq(text, ",") {
		if node = strings.TrimSpace(node); node == "" {
			continue
		}
		if err := u.addNode(node, given); err != nil {
			return URL{}, err
		}
	}
	u.Spread = given[spread] == "true"
	u.NoDiscovery = given[discover] == "false"
	u.CAFile = given[caFile]
	switch {
	case len(u.Addrs) == 0:
		return URL{}, errors.New("the URL names no node: write it as " + defaultURL)
	case u.CAFile != "" && !u.TLS:
		return URL{}, errors.New(caFile + " in the URL needs TLS: begin it with disqos://")
	}
	return u, nil
}

// encodingHint ends the errors that a password with special characters can cause.
const encodingHint = "; in a user or password, percent-encode special characters such as @ , / ? # %"

var errMalformed = errors.New("the URL is not of the form disqo://user:password@host:port,host:port?option=value" + encodingHint)

// usesTLS has the schemes.
var usesTLS = map[string]bool{"disqo": false, "disqos": true}

// addNode reads the text between two commas.
func (u *URL) addNode(text string, given options) error {
	beforeOptions, _, _ := strings.Cut(text, "?")
	hasScheme := strings.Contains(beforeOptions, "://")
	if !hasScheme {
		text = "disqo://" + text
	}
	node, err := url.Parse(text)
	if err != nil || strings.Contains(text, "#") {
		return errMalformed
	}
	secure, known := usesTLS[node.Scheme]
	if !known {
		return errors.New("the URL must begin with disqo://, or with disqos:// for TLS")
	}
	addr, err := address(node)
	if err != nil {
		return err
	}
	user := node.User.Username()
	password, _ := node.User.Password()
	otherLogin := user+password != "" && (user != u.User || password != u.Password)
	switch {
	case len(u.Addrs) == 0:
		u.TLS = secure
		u.User = user
		u.Password = password
	case hasScheme && secure != u.TLS:
		return errors.New("the URL has nodes with and without TLS: write disqo:// or disqos:// only before the first one")
	case otherLogin:
		return errors.New("a later node of the URL has another login than the first: write it only before the first one" + encodingHint)
	}
	if !slices.Contains(u.Addrs, addr) {
		u.Addrs = append(u.Addrs, addr)
	}
	return given.read(node.RawQuery)
}

// address returns host:port.
func address(node *url.URL) (string, error) {
	host := node.Hostname()
	port, err := strconv.ParseUint(cmp.Or(node.Port(), defaultPort), 10, 16)
	switch {
	case host == "" || strings.ContainsAny(host, "[]"):
		return "", errMalformed
	case strings.Contains(host, ":") && !strings.HasPrefix(node.Host, "["):
		return "", errors.New("an IPv6 address in the URL needs brackets, as in disqo://[::1]:7711")
	case err != nil || port == 0:
		return "", errors.New("a port in the URL must be between 1 and 65535" + encodingHint)
	case node.Path != "" && node.Path != "/":
		return "", errors.New("the URL cannot have a path" + encodingHint)
	}
	return net.JoinHostPort(host, strconv.FormatUint(port, 10)), nil
}

// ReadCAs reads a PEM file with the certificates that may sign that of a node.
func ReadCAs(file string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("there is no certificate in %s", file)
	}
	return pool, nil
}
