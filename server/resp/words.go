package resp

// splitInline splits line into words, like Redis' sdssplitargs. It appends at most limit words to dst, and returns the
// number of all words. The words alias line, which changes if it has quotes. Empty words are left out. balanced is
// false if a quote is not closed.
//
//	word      bytes up to a separator, then optionally one quoted part, which ends the word
//	"..."     with \n \r \t \b \a \xHH, and \c for any other character c
//	'...'     with \' only
//
// A zero byte has no special meaning.
func splitInline(dst [][]byte, line []byte, limit int) (words [][]byte, n int, balanced bool) {
	for {
		for len(line) > 0 && isSpace(line[0]) {
			line = line[1:]
		}
		if len(line) == 0 {
			return dst, n, true
		}
		var word []byte
		if word, line, balanced = cutWord(line); !balanced {
			return dst, n, false
		}
		if len(word) == 0 {
			continue
		}
		if n < limit {
			dst = append(dst, word)
		}
		n++
	}
}

// cutWord returns the first word of line, which must not begin with a space.
func cutWord(line []byte) (word, rest []byte, balanced bool) {
	for i, c := range line {
		switch c {
		case ' ', '\t', '\r', '\n':
			return line[:i], line[i:], true
		case '"':
			word, rest, balanced = unquoteDouble(line[:i], line[i+1:])
		case '\'':
			word, rest, balanced = unquoteSingle(line[:i], line[i+1:])
		default:
			continue
		}
		// A space or the end of the line must follow the closing quote.
		wordEnds := len(rest) == 0 || isSpace(rest[0])
		return word, rest, balanced && wordEnds
	}
	return line, nil, true
}

// unquoteDouble appends the text before the closing quote to word. word and in may share memory, because the result is
// never longer than the input.
func unquoteDouble(word, in []byte) (_, rest []byte, closed bool) {
	for i := 0; i < len(in); i++ {
		c := in[i]
		switch {
		case c == '"':
			return word, in[i+1:], true
		case c == '\\' && i+3 < len(in) && in[i+1] == 'x' && hexValue(in[i+2]) >= 0 && hexValue(in[i+3]) >= 0:
			c = byte(hexValue(in[i+2])<<4 | hexValue(in[i+3]))
			i += 3
		case c == '\\' && i+1 < len(in):
			i++
			c = unescape(in[i])
		}
		word = append(word, c)
	}
	return nil, nil, false
}

// unquoteSingle does the same for single quotes.
func unquoteSingle(word, in []byte) (_, rest []byte, closed bool) {
	for i := 0; i < len(in); i++ {
		c := in[i]
		if c == '\'' {
			return word, in[i+1:], true
		}
		if c == '\\' && i+1 < len(in) && in[i+1] == '\'' {
			i++
			c = '\''
		}
		word = append(word, c)
	}
	return nil, nil, false
}

func unescape(c byte) byte {
	switch c {
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	case 'b':
		return '\b'
	case 'a':
		return '\a'
	}
	return c
}

// hexValue returns the value of a hexadecimal digit, or -1.
func hexValue(c byte) int {
	switch {
	case '0' <= c && c <= '9':
		return int(c - '0')
	case 'a' <= c && c <= 'f':
		return int(c-'a') + 10
	case 'A' <= c && c <= 'F':
		return int(c-'A') + 10
	}
	return -1
}

// isSpace reports whether c can stand between words, like C's isspace. Within a word, \v and \f are ordinary
// characters.
func isSpace(c byte) bool {
	return c == ' ' || '\t' <= c && c <= '\r'
}
