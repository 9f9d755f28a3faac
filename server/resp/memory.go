package resp

import "unsafe"

// Memory returns the bytes that the decoder holds, except for the few arguments that it always keeps.
func (d *Decoder) Memory() int {
	if cap(d.args) <= idleArgs {
		return len(d.buf)
	}
	return len(d.buf) + cap(d.args)*int(unsafe.Sizeof([]byte{}))
}

// Demand returns 0, unless the next call of Space grows the buffer beyond the size for pipelines. Then it returns the size
// that the buffer will reach for the current argument, so that the caller can reserve the memory once.
func (d *Decoder) Demand() int {
	size := d.bufferSize(d.Buffered())
	if size <= max(len(d.buf), pipelineBuffer) {
		return 0
	}
	if s := &d.state; s.inBulk && s.tooLarge == nil {
		return max(size, s.pos+s.bulkSize+len("\r\n")+minBuffer)
	}
	return size
}

// Shrink frees spare buffer space of a client that sends without a pause, so that its buffer is never empty. It keeps the buffered
// bytes.
func (d *Decoder) Shrink() {
	have := d.Buffered()
	if have == 0 || len(d.buf) <= 2*max(have, minBuffer/2) {
		d.Release()
		return
	}
	buf := make([]byte, max(have+minSpace, minBuffer))
	copy(buf, d.buf[d.r:d.w])
	d.args = nil
	d.replaceBuffer(buf, have)
}
