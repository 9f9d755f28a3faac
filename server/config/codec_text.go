package config

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	pathBytesMax     = 4096 // PATH_MAX of Linux
	passwordBytesMax = 512  // as in Disque
	identBytesMax    = 255
	hostBytesMax     = 255 // RFC 1035
	bindMax          = 16  // as in Disque
	commandBytesMax  = 128 // enough for a random name of 64 bytes, twice
	renamesMax       = 256 // several times the number of commands
)

// text is a string of at most high bytes. Every byte is allowed.
func text(field func(*Config) *string, def, values string, high int) codec {
	read := func(s string) (string, error) {
		if len(s) > high {
			return "", fmt.Errorf("must not be longer than %d bytes", high)
		}
		return s, nil
	}
	return singleValue(field, def, values, read, unchanged)
}

// path is the path of a file. The file need not exist. "" is allowed only if it is the default.
func path(field func(*Config) *string, def string) codec {
	return singleValue(field, def, "path", func(s string) (string, error) {
		if s == "" && def != "" {
			return "", errors.New("must not be empty")
		}
		return s, checkPath(s)
	}, unchanged)
}

// fileName is a file name without a directory.
func fileName(field func(*Config) *string, def string) codec {
	return singleValue(field, def, "file name", func(s string) (string, error) {
		if s == "" || s == "." || s == ".." || strings.ContainsAny(s, `/\`) {
			return "", errors.New("must be a file name, not a path")
		}
		return s, checkPath(s)
	}, unchanged)
}

func checkPath(s string) error {
	if len(s) > pathBytesMax {
		return fmt.Errorf("must not be longer than %d bytes", pathBytesMax)
	}
	if strings.Contains(s, "\x00") {
		return errors.New("must not contain a zero byte")
	}
	return nil
}

// directory is the absolute path of an existing directory that the process may enter. A relative path starts at the
// working directory, which is also the default.
func directory(field func(*Config) *string) codec {
	k := singleValue(field, "", "path of a directory", readDirectory, unchanged)
	k.reset = func(c *Config) {
		wd, err := os.Getwd()
		if err != nil { // the working directory was removed, so relative paths have no meaning
			wd = string(filepath.Separator)
		}
		*field(c) = wd
	}
	return k
}

func readDirectory(s string) (string, error) {
	if s == "" {
		return "", errors.New("must not be empty")
	}
	if err := checkPath(s); err != nil {
		return "", err
	}
	abs, err := filepath.Abs(s)
	if err != nil {
		return "", err
	}
	// The dot checks that the process may enter the directory, like chdir does.
	if _, err = os.Stat(abs + string(filepath.Separator) + "."); err != nil {
		if pathErr, ok := errors.AsType[*os.PathError](err); ok {
			err = pathErr.Err
		}
		return "", err
	}
	return abs, nil
}

// keepalive is a number of seconds. yes means 60 and no means 0: Disque takes a number in one of the file and CONFIG
// SET, and yes or no in the other. Both accept both here.
func keepalive(field func(*Config) *int) codec {
	const yes, no = 60, 0
	return singleValue(field, yes, "seconds, 0 or more, or yes (60) or no (0)", func(s string) (int, error) {
		if on, err := readYesNo(s); err == nil {
			if on {
				return yes, nil
			}
			return no, nil
		}
		return readNumber(s, 0, unboundedNumber)
	}, strconv.Itoa)
}

// addresses is a list of 1 to 16 addresses or host names. "*" alone means all addresses and is stored as an empty list.
// Package bind explains the other words.
func addresses(field func(*Config) *[]string) codec {
	return codec{
		values: "1..16 addresses, or * for all",
		reset:  func(c *Config) { *field(c) = nil },
		parse: func(c *Config, args []string) error {
			list := splitWords(args)
			if len(list) < 1 || len(list) > bindMax {
				return fmt.Errorf("takes 1 to %d addresses", bindMax)
			}
			if slices.Equal(list, []string{"*"}) {
				*field(c) = nil
				return nil
			}
			for _, host := range list {
				if name := strings.TrimPrefix(host, "-"); !isHost(name) && name != "*" && name != "::*" {
					return fmt.Errorf("'%s' is neither an address nor a host name", withoutSecret(host))
				}
			}
			*field(c) = list
			return nil
		},
		entries: func(c *Config) []entry {
			if len(*field(c)) == 0 {
				return []entry{{args: []string{"*"}}}
			}
			return []entry{{args: *field(c)}}
		},
		show: func(c *Config) string { return strings.Join(*field(c), " ") },
	}
}

// isHost reports whether s is an IP address or a possible host name.
func isHost(s string) bool {
	if len(s) > hostBytesMax {
		return false
	}
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	for i := range len(s) {
		separator := i > 0 && strings.IndexByte("-._", s[i]) >= 0
		if !isAlnum(s[i]) && !separator {
			return false
		}
	}
	return s != ""
}

func isAlnum(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

// splitWords splits every argument at blanks. CONFIG SET and quoted options have the whole list in one argument.
func splitWords(args []string) []string {
	return strings.Fields(strings.Join(args, " "))
}
