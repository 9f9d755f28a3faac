// Package size reads and writes numbers of bytes with the units of Redis.
package size

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

var errNotSize = errors.New("must be a number of bytes, with an optional unit: b k kb m mb g gb")

// units are the units of a size. As in Redis, k is 1000 and kb is 1024.
var units = map[string]int64{
	"": 1, "b": 1,
	"k": 1e3, "kb": 1 << 10,
	"m": 1e6, "mb": 1 << 20,
	"g": 1e9, "gb": 1 << 30,
}

// Parse returns the bytes of a size.
func Parse(s string) (int64, error) {
	s = strings.ToLower(s)
	digits := strings.TrimRight(s, "kmgb")
	unit, ok := units[s[len(digits):]]
	n, err := strconv.ParseInt(digits, 10, 64)
	if !ok || err != nil || n < 0 || n > math.MaxInt64/unit {
		return 0, errNotSize
	}
	return n * unit, nil
}

// Format returns a size with the largest unit that divides it.
func Format(n int64) string {
	for _, unit := range []string{"gb", "mb", "kb"} {
		if n != 0 && n%units[unit] == 0 {
			return strconv.FormatInt(n/units[unit], 10) + unit
		}
	}
	return strconv.FormatInt(n, 10)
}
