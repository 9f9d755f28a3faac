package keyspace

import (
	"strconv"
	"strings"
)

// Prefix returns what the names of the queues of a database begin with.
func Prefix(n int) string {
	if n == 0 {
		return ""
	}
	return "db" + strconv.Itoa(n) + ":"
}

// DatabaseOf returns the database to which the full name of a queue belongs, if there are so many.
func DatabaseOf(full string, databases int) int {
	if !strings.HasPrefix(full, "db") {
		return 0
	}
	number, _, found := strings.Cut(full[2:], ":")
	n, err := strconv.Atoi(number)
	if !found || err != nil || n <= 0 || n >= databases || !strings.HasPrefix(full, Prefix(n)) {
		return 0
	}
	return n
}

// FullName returns the full name of a queue in the database with that prefix.
func FullName(database string, name []byte) []byte {
	if database == "" {
		return name
	}
	return append([]byte(database), name...)
}
