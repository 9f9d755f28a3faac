package config

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	joinsMax           = 64    // one DNS name can stand for any number of nodes
	secretBytesMax     = 512   // as for requirepass
	clusterNameMax     = 200   // the gossip library allows labels of at most 255 bytes
	zoneNameMax        = 63    // as for the value of a label in Kubernetes
	clientPortMax      = 55535 // if the cluster bus has its default port, which is 10000 higher
	portMax            = 65535
	clusterPortDefault = -1
)

// AnyPort is the value of a port directive that is set to "any": the system picks a free port. It is higher than every
// real port.
const AnyPort = portMax + 1

var errNotJoinTarget = errors.New("takes host[:port[@busport]], an IPv6 address with a port in brackets; a port above 55535 needs @busport")

// joinTargets is a list of addresses at which to find the cluster. The directive is repeatable, and one line can have
// several addresses. The list is sorted and has no duplicates.
func joinTargets(field func(*Config) *[]string) codec {
	return codec{
		values: "host[:port[@busport]], default port 7711; repeatable",
		reset:  func(c *Config) { *field(c) = nil },
		parse: func(c *Config, args []string) error {
			list := slices.Clone(*field(c))
			for _, target := range splitWords(args) {
				if !isJoinTarget(target) {
					return fmt.Errorf("'%s': %w", withoutSecret(target), errNotJoinTarget)
				}
				list = append(list, target)
			}
			slices.Sort(list)
			list = slices.Compact(list)
			if len(list) > joinsMax {
				return fmt.Errorf("takes at most %d addresses in all", joinsMax)
			}
			*field(c) = list
			return nil
		},
		entries: func(c *Config) []entry {
			var list []entry
			for _, target := range *field(c) {
				list = append(list, entry{key: target, args: []string{target}})
			}
			return list
		},
		show: func(c *Config) string { return strings.Join(*field(c), " ") },
		key:  func(args []string) string { return strings.Join(splitWords(args), " ") },
	}
}

// isJoinTarget reports whether s has the form host[:port[@busport]].
func isJoinTarget(s string) bool {
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	s, bus, hasBus := strings.Cut(s, "@")
	host, port, hasPort := strings.CutLast(s, ":")
	if inner, ok := strings.CutPrefix(host, "["); ok {
		inner, closed := strings.CutSuffix(inner, "]")
		ip, err := netip.ParseAddr(inner)
		if !closed || err != nil || !ip.Is6() {
			return false
		}
		host = inner
	} else if strings.Contains(host, ":") {
		return false
	}
	if hasBus {
		return isHost(host) && isPort(port, portMax) && isPort(bus, portMax)
	}
	portOK := !hasPort || isPort(port, clientPortMax)
	return isHost(host) && portOK
}

// port is a port from low to high, or "any".
func port(field func(*Config) *int, def, low, high int, unit string) codec {
	const anyWord = "any"
	read := func(s string) (int, error) {
		if strings.EqualFold(s, anyWord) {
			return AnyPort, nil
		}
		n, err := readNumber(s, low, high)
		if err != nil {
			err = fmt.Errorf("%w, or any", err)
		}
		return n, err
	}
	write := func(n int) string {
		if n == AnyPort {
			return anyWord
		}
		return strconv.Itoa(n)
	}
	return singleValue(field, def, unit+", "+numberRange(low, high)+", or any", read, write)
}

func isPort(s string, high int) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n >= 1 && n <= uint64(high)
}

// host is one IP address or host name, or "".
func host(field func(*Config) *string) codec {
	return singleValue(field, "", "address or host name", func(s string) (string, error) {
		if s != "" && !isHost(s) {
			return "", fmt.Errorf("'%s' is neither an address nor a host name", withoutSecret(s))
		}
		return s, nil
	}, unchanged)
}

// clusterName is printable ASCII without blanks, or "".
func clusterName(field func(*Config) *string) codec {
	return singleValue(field, "", fmt.Sprintf("at most %d printable characters", clusterNameMax), func(s string) (string, error) {
		if !isPrintableName(s) {
			return "", fmt.Errorf("must be at most %d printable characters without blanks", clusterNameMax)
		}
		return s, nil
	}, unchanged)
}

// masterName is like clusterName, but not empty. It is one word in the messages of a sentinel.
func masterName(field func(*Config) *string) codec {
	values := fmt.Sprintf("1 to %d printable characters", clusterNameMax)
	return singleValue(field, "mymaster", values, func(s string) (string, error) {
		if s == "" || !isPrintableName(s) {
			return "", fmt.Errorf("must be %s without blanks", values)
		}
		return s, nil
	}, unchanged)
}

func isPrintableName(s string) bool {
	return len(s) <= clusterNameMax && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

var zoneCharacters = regexp.MustCompile(`^[A-Za-z0-9._-]*$`)

// zoneName is the name of a zone, or "". Other nodes refuse a node with any other name.
func zoneName(field func(*Config) *string) codec {
	values := fmt.Sprintf("at most %d letters, digits, dots, hyphens and underscores", zoneNameMax)
	return singleValue(field, "", values, func(s string) (string, error) {
		if len(s) > zoneNameMax || !zoneCharacters.MatchString(s) {
			return "", fmt.Errorf("must be %s, such as eu-west-1a", values)
		}
		return s, nil
	}, unchanged)
}
