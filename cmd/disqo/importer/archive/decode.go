package archive

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const gzipMagic = "\x1f\x8b"

var errReplaced = errors.New("the UTF-16 file is damaged, or has the character U+FFFD: let disqo export write the file itself, or save it as UTF-8")

// decode returns the text of a file in UTF-8. That is in itself, unless the file is compressed with gzip, or has the byte order
// mark of UTF-16, or both. converted says that it was UTF-16. Then the text has U+FFFD in place of damaged characters.
func decode(in *bufio.Reader) (text *bufio.Reader, converted bool, err error) {
	if strings.HasPrefix(firstBytes(in), gzipMagic) {
		z, err := gzip.NewReader(in)
		if err != nil {
			return nil, false, explainGzip(err)
		}
		in = bufio.NewReaderSize(gzipReader{z}, bufferSize)
	}
	toUTF8 := unicode.BOMOverride(transform.Nop)
	start := firstBytes(in)
	decoded, _, _ := transform.String(toUTF8, start)         // it has no errors
	if decoded == strings.TrimPrefix(start, byteOrderMark) { // the file needs no temporary copy
		return in, false, nil
	}
	return bufio.NewReaderSize(transform.NewReader(in, toUTF8), bufferSize), true, nil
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
