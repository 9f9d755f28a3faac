package resp

import (
	"math"
	"strconv"

	"github.com/tidwall/redcon"
)

// Reply appends replies to B, in RESP3 if Proto is 3 and else in RESP2. The caller writes B to the client. It can set B
// to B[:0] to reuse the memory. Arguments are copied.
type Reply struct {
	B     []byte
	Proto int
}

// Status appends a simple string such as OK. It replaces CR and LF by spaces.
func (r *Reply) Status(s string) { r.B = redcon.AppendString(r.B, s) }

// Error appends an error. s must begin with the error code, as in "ERR syntax error". It replaces CR and LF by spaces.
func (r *Reply) Error(s string) { r.B = redcon.AppendError(r.B, s) }

// Int appends an integer.
func (r *Reply) Int(n int64) { r.B = redcon.AppendInt(r.B, n) }

// Bulk appends a string of any bytes. If b is nil, it is an empty string, not null.
func (r *Reply) Bulk(b []byte) {
	r.B = append(append(appendBulkHeader(r.B, uint(len(b))), b...), '\r', '\n')
}

// BulkString appends a string of any bytes.
func (r *Reply) BulkString(s string) {
	r.B = append(append(appendBulkHeader(r.B, uint(len(s))), s...), '\r', '\n')
}

// appendBulkHeader begins a string of n bytes. For a short string, strconv would take longer than copying the string does.
func appendBulkHeader(b []byte, n uint) []byte {
	switch {
	case n < 10:
		return append(b, '$', '0'+byte(n), '\r', '\n')
	case n < 100:
		return append(b, '$', '0'+byte(n/10), '0'+byte(n%10), '\r', '\n')
	case n < 1000:
		return append(b, '$', '0'+byte(n/100), '0'+byte(n/10%10), '0'+byte(n%10), '\r', '\n')
	}
	return append(strconv.AppendUint(append(b, '$'), uint64(n), 10), '\r', '\n')
}

// Array begins an array. The next n replies are its elements.
func (r *Reply) Array(n int) { r.B = redcon.AppendArray(r.B, n) }

// Map begins a map. The next 2n replies are its keys and values in turn. RESP2 has no maps, so there it is an array of
// 2n elements.
func (r *Reply) Map(n int) {
	if r.Proto != 3 {
		r.Array(2 * n)
		return
	}
	at := len(r.B)
	r.Array(n)
	r.B[at] = '%'
}

// Null appends null, for a single value that does not exist.
func (r *Reply) Null() {
	if r.Proto == 3 {
		r.B = append(r.B, "_\r\n"...)
		return
	}
	r.B = redcon.AppendNull(r.B)
}

// NullArray appends null in place of an array. RESP2 has a separate null for this.
func (r *Reply) NullArray() {
	if r.Proto == 3 {
		r.Null()
		return
	}
	r.Array(-1)
}

// Push begins data that the client did not ask for. The next n replies are its elements. RESP2 has no such type, so
// there it is an array.
func (r *Reply) Push(n int) {
	at := len(r.B)
	r.Array(n)
	if r.Proto == 3 {
		r.B[at] = '>'
	}
}

// Double writes a floating-point number. RESP2 has it as a bulk string.
func (r *Reply) Double(x float64) {
	var buf [32]byte
	if text := AppendDouble(buf[:0], x); r.Proto == 3 {
		r.B = append(append(append(r.B, ','), text...), "\r\n"...)
	} else {
		r.Bulk(text)
	}
}

// AppendDouble appends a number as Redis 7.0 prints it.
func AppendDouble(b []byte, x float64) []byte {
	switch {
	case math.IsInf(x, 1):
		return append(b, "inf"...)
	case math.IsInf(x, -1):
		return append(b, "-inf"...)
	case x != 0 && math.Abs(x) < 1e17 && x == float64(int64(x)): // the same text, but faster
		return strconv.AppendInt(b, int64(x), 10)
	}
	return strconv.AppendFloat(b, x, 'g', 17, 64)
}
