package resp

import "bytes"

// takeInline reads an inline command, which ends with the first LF. The next command begins right after it. (Disque
// skips one byte more if there is no CR before the LF.)
func (d *Decoder) takeInline(lim *Limits) (Command, bool, error) {
	b := d.buf[d.r:d.w]
	end, found, fits := lineEnd(b, d.state.scanned, lim.MaxInline)
	switch {
	case !fits:
		return Command{}, false, errInline
	case !found:
		d.state.scanned = len(b)
		return Command{}, false, nil
	}
	raw := d.consume(end + 1)
	line := raw[:end]
	if bytes.ContainsAny(line, `"'`) {
		line = bytes.Clone(line) // splitInline changes line if it has quotes, but Raw must have the original bytes
	}
	limit := lim.MaxArgs
	if lim.Unauthenticated {
		limit = min(limit, lim.UnauthArgs)
	}
	guess := min(bytes.Count(line, []byte(" "))+1, limit, busyArgs) // only the initial capacity: splitInline appends
	args, n, balanced := splitInline(d.argSlice(guess), line, limit)
	if !balanced {
		return Command{}, false, errQuotes
	}
	if err := lim.checkCount(int64(n)); err != nil {
		return Command{}, false, err
	}
	for _, arg := range args {
		if err := lim.checkBulk(int64(len(arg))); err != nil {
			return Command{}, false, err
		}
		if int64(len(arg)) > lim.MaxBulk {
			d.refused = string(args[0][:min(len(args[0]), refusedNameMax)])
			return Command{}, true, &TooLargeError{Size: int64(len(arg)), Limit: lim.MaxBulk}
		}
	}
	return Command{Raw: raw, Args: d.reserveArgs(args)}, true, nil
}
