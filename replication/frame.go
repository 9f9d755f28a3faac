package replication

import (
	"encoding/binary"
	"hash/crc32"
)

// Version is the version of the frames that this node sends. It understands no other version.
const Version = 2

// FrameOverhead is the size of a frame without its payload, in bytes. Numbers are little-endian:
//
//	length u32  number of bytes after the checksum
//	crc32c u32  of these bytes
//	version u8
//	type u8
//	payload
const FrameOverhead = checksumStart + 2

// checksumStart is the offset of the first byte that the checksum covers.
const checksumStart = 8

// FirstType is the lowest frame type that is passed to Options.Receive. Lower types belong to the links.
const FirstType = 10

// Frame types of the links. The payloads of typeHello and typeClose are readable in every version.
const (
	typeHello byte = 1 + iota // introduces a node: the first frame in each direction
	typePing                  // number u64; from the dialling node also: used memory u64, its limit u64, in bytes, optional flags u8. The pong repeats the payload
	typePong
	typeClose  // reason for closing the link: text
	typeRenew  // to the dialling node: continue over a new connection
	typeDetour // from the node that was dialled: the number u64 of its latest ping; see link_large.go
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// BeginFrame appends the header of a frame to dst. Then the caller appends the payload, and completes the frame with
// EndFrame, whose start is len(dst) from before BeginFrame.
func BeginFrame(dst []byte, typ byte) []byte {
	return append(dst, 0, 0, 0, 0, 0, 0, 0, 0, Version, typ)
}

// EndFrame sets the length and checksum of the last frame, which begins at start.
func EndFrame(frames []byte, start int) {
	body := frames[start+checksumStart:]
	binary.LittleEndian.PutUint32(frames[start:], uint32(len(body)))
	binary.LittleEndian.PutUint32(frames[start+4:], crc32.Checksum(body, castagnoli))
}

// AppendFrame appends a frame to dst. payload appends the frame's payload. It allocates only if dst is too small.
func AppendFrame(dst []byte, typ byte, payload func(dst []byte) []byte) []byte {
	start := len(dst)
	dst = payload(BeginFrame(dst, typ))
	EndFrame(dst, start)
	return dst
}

// countFrames returns the number of frames in b. b must end with a whole frame.
func countFrames(b []byte) (n int64) {
	for len(b) >= FrameOverhead {
		size := checksumStart + int64(binary.LittleEndian.Uint32(b))
		n++
		b = b[min(size, int64(len(b))):]
	}
	return n
}
