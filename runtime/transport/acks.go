package transport

import (
	"encoding/binary"
)

// acknowledge tells a peer how far each lane has been read. An ack may get
// lost: a probe asks for another.
func (t *Transport) acknowledge(p *peer) {
	b := make([]byte, 0, 8*lanes+trailerBytes)
	for l := range p.in {
		b = binary.LittleEndian.AppendUint64(b, p.in[l].read.Load())
	}
	t.out[Control].put(parcel{p.node, t.stamp(p, b, ack, 0), nil})
}

// acknowledged takes an ack. What it says of bytes that were never sent is
// not believed. It reports whether there is room for bulk now that was not taken
// before.
func (p *peer) acknowledged(b []byte) (room bool) {
	if len(b) != 8*lanes {
		return false
	}
	for l := range p.out {
		o := &p.out[l]
		read := binary.LittleEndian.Uint64(b[8*l:])
		o.mu.Lock()
		if read <= o.sent && read > o.read.Load() {
			o.read.Store(read)
			room = room || o.full
			o.full = false
		}
		o.mu.Unlock()
	}
	return room
}
