package archive

import (
	"bufio"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const gzipMagic = "\x1f\x8b"

// decode returns the text of a file in UTF-8. That is in itself, unless the file is compressed with gzip, or in UTF-16, or both.
func decode(in *bufio.Reader) (*bufio.Reader, error) {
	if strings.HasPrefix(firstBytes(in), gzipMagic) {
		z, err := gzip.NewReader(in)
		if err != nil {
			return nil, explainGzip(err)
		}
		in = bufio.NewReaderSize(gzipReader{z}, bufferSize)
	}
	if order := utf16Order(firstBytes(in)); order != nil {
		in = bufio.NewReaderSize(&utf16Reader{in: in, order: order}, bufferSize)
	}
	return in, nil
}

// firstBytes returns what tells the encodings apart. If reading fails, it fails again for the first line.
func firstBytes(in *bufio.Reader) string {
	start, _ := in.Peek(4)
	return string(start)
}

// gzipReader adds to the errors of gzip what they mean.
type gzipReader struct{ z *gzip.Reader }

func (r gzipReader) Read(p []byte) (int, error) {
	n, err := r.z.Read(p)
	return n, explainGzip(err)
}

func explainGzip(err error) error {
	switch err {
	case nil, io.EOF:
		return err
	case io.ErrUnexpectedEOF:
		return errors.New("the gzip file was cut short: copy or export it again")
	}
	return fmt.Errorf("the gzip file is damaged (%w): copy or export it again", err)
}

// utf16Order returns the byte order of a text that begins with a byte order mark or with ASCII, or nil if it is not in UTF-16.
func utf16Order(start string) binary.ByteOrder {
	if len(start) < 4 {
		return nil
	}
	isASCII := func(unit uint16) bool { return 0 < unit && unit < utf8.RuneSelf }
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		first := order.Uint16([]byte(start))
		begins := first == '\uFEFF' || isASCII(first)
		if begins && isASCII(order.Uint16([]byte(start[2:]))) {
			return order
		}
	}
	return nil
}

var (
	errHalfCharacter = errors.New("the UTF-16 file was cut short: it ends in the middle of a character")
	errSurrogate     = errors.New("the UTF-16 file is damaged: it has half of a surrogate pair")
)

// utf16Reader converts to UTF-8. The decoder of golang.org/x/text would replace damaged characters, and so change bodies silently.
type utf16Reader struct {
	in      *bufio.Reader
	order   binary.ByteOrder
	decoded []byte // not read yet
	err     error  // follows decoded
}

func (r *utf16Reader) Read(p []byte) (int, error) {
	for len(r.decoded) < len(p) && r.err == nil {
		r.err = r.decodeCharacter()
	}
	if len(r.decoded) == 0 {
		return 0, r.err
	}
	n := copy(p, r.decoded)
	r.decoded = append(r.decoded[:0], r.decoded[n:]...)
	return n, nil
}

func (r *utf16Reader) decodeCharacter() error {
	c, err := r.readUnit()
	if err != nil {
		return err
	}
	if utf16.IsSurrogate(c) {
		low, err := r.readUnit()
		c = utf16.DecodeRune(c, low)
		switch {
		case err == io.EOF:
			return errHalfCharacter
		case err != nil:
			return err
		case c == utf8.RuneError:
			return errSurrogate
		}
	}
	r.decoded = utf8.AppendRune(r.decoded, c)
	return nil
}

func (r *utf16Reader) readUnit() (rune, error) {
	unit, err := r.in.Peek(2)
	if err == io.EOF && len(unit) > 0 {
		return 0, errHalfCharacter
	}
	if err != nil {
		return 0, err
	}
	c := rune(r.order.Uint16(unit))
	_, err = r.in.Discard(2)
	return c, err
}
