package jobid

import (
	"encoding/binary"
	"slices"
	"strings"
)

// Each job has its id written twice and read once. The general encoders of the standard library took a fifth of all
// instructions for a job.

const (
	digits16 = "0123456789abcdef"
	digits64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
)

var values16, values64 = digitValues(digits16), digitValues(digits64)

// digitValues returns the value of each character, or -1 if it is not a digit.
func digitValues(digits string) (values [256]int8) {
	for c := range values {
		values[c] = int8(strings.IndexByte(digits, byte(c)))
	}
	return values
}

// Parse reads the text form of an id. It returns ErrBadID if the text does not have the form of an id. ok is false if
// it has the form, but no node can have made such an id: a character is not allowed there. Commands refuse the first,
// and treat the second like the id of an unknown job.
func Parse(text []byte) (id ID, ok bool, err error) {
	if len(text) != TextLen || text[0] != 'D' || text[1] != '-' || text[10] != '-' || text[35] != '-' {
		return ID{}, false, ErrBadID
	}
	t := (*[TextLen]byte)(text)
	high, low, ttl := read16(t[2:]), read16(t[6:]), read16(t[36:])
	all := high | low | ttl
	for i := range idNode / 3 {
		d := (*[4]byte)(t[11+4*i:])
		v := int32(values64[d[0]])<<18 | int32(values64[d[1]])<<12 | int32(values64[d[2]])<<6 | int32(values64[d[3]])
		binary.BigEndian.PutUint32(id[3*i:], uint32(v)<<8)
		all |= v
	}
	if all < 0 {
		return ID{}, false, nil
	}
	binary.BigEndian.PutUint32(id[idNode:], uint32(high)<<16|uint32(low))
	binary.BigEndian.PutUint16(id[idTTL:], uint16(ttl))
	return id, true, nil
}

// read16 reads four hexadecimal digits. The result is negative if there is another character.
func read16(d []byte) int32 {
	return int32(values16[d[0]])<<12 | int32(values16[d[1]])<<8 | int32(values16[d[2]])<<4 | int32(values16[d[3]])
}

// pairs16 and pairs64 have the two digits of each number of 8 and of 12 bits.
var pairs16, pairs64 = (*[1 << 8][2]byte)(digitPairs(digits16)), (*[1 << 12][2]byte)(digitPairs(digits64))

func digitPairs(digits string) [][2]byte {
	pairs := make([][2]byte, len(digits)*len(digits))
	for i := range pairs {
		pairs[i] = [2]byte{digits[i/len(digits)], digits[i%len(digits)]}
	}
	return pairs
}

// write16 writes two bytes as four hexadecimal digits.
func write16(d, b []byte) {
	*(*[2]byte)(d), *(*[2]byte)(d[2:]) = pairs16[b[0]], pairs16[b[1]]
}

// AppendText appends the text form to dst.
func (id *ID) AppendText(dst []byte) []byte {
	dst = slices.Grow(dst, TextLen)[:len(dst)+TextLen]
	t := (*[TextLen]byte)(dst[len(dst)-TextLen:])
	t[0], t[1], t[10], t[35] = 'D', '-', '-', '-'
	write16(t[2:], id[idNode:])
	write16(t[6:], id[idNode+2:])
	write16(t[36:], id[idTTL:])
	for i := range idNode / 3 {
		d, v := (*[4]byte)(t[11+4*i:]), binary.BigEndian.Uint32(id[3*i:])
		*(*[2]byte)(d[:]), *(*[2]byte)(d[2:]) = pairs64[v>>20], pairs64[v>>8&0xfff]
	}
	return dst
}

// String returns the text form.
func (id ID) String() string { return string(id.AppendText(make([]byte, 0, TextLen))) }
