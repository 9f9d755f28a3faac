package replication

import "encoding/binary"

// A large frame can occupy a healthy link for many seconds, and nothing overtakes it. So until the peer has read it:
//
//   - It does not count for the size of the outbox, and the frames behind it do not age.
//   - Each ping also takes a detour, over the way back of the peer's own link, which carries only pongs. The peer answers as soon as it
//     has read some more of this link. So a pong still proves that the link has worked after its ping was sent.

const (
	largeFrame = 32 << 10 // bytes

	// With its large frames, an outbox holds at most so many times its size. Only senders that do not wait for room get that far.
	largeOutboxTimes = 16
)

// carriesLarge reports whether the peer has yet to read a large frame.
func (o *outbox) carriesLarge() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.window.carriesLarge()
}

func (w *window) carriesLarge() bool { return w.read < w.largeEnd }

// sendDetour repeats the ping with a number. It does not wait for the write.
func (p *peer) sendDetour(number uint64) {
	if in := p.inbound.Load(); in != nil {
		p.links.wg.Go(func() {
			if in.write(numberFrame(typeDetour, number)) != nil {
				in.nc.Close()
			}
		})
	}
}

// answerDetour is called when the link of a peer has brought something.
func (in *inboundLink) answerDetour(p *peer) error {
	if p.inbound.Load() != in {
		p.inbound.Store(in)
	}
	if p.detour.Load() == 0 {
		return nil
	}
	return in.write(numberFrame(typePong, p.detour.Swap(0)))
}

func numberFrame(typ byte, number uint64) []byte {
	return AppendFrame(nil, typ, func(dst []byte) []byte { return binary.LittleEndian.AppendUint64(dst, number) })
}
