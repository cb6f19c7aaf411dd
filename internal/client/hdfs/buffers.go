package hdfs

import (
	"sync"
	"sync/atomic"
)

// packetSize is the most data in one packet.
const packetSize = 256 << 10

// bufferSizes are the pooled capacities, so that a file with little to send holds little.
var bufferSizes = [...]int{4 << 10, 16 << 10, 64 << 10, packetSize}

var bufferPools [len(bufferSizes)]sync.Pool

// maxBuffered is the memory in one client's packets above which writers stop collecting
// data and wait for their acks. Each file may exceed it by one packet.
const maxBuffered = 24 << 20

// buffer is the data of one packet.
type buffer struct {
	b     []byte
	class int
}

func (b *buffer) bytes() []byte {
	if b == nil {
		return nil
	}
	return b.b
}

// buffers hands out packet buffers and counts their memory.
type buffers struct{ held atomic.Int64 }

func (m *buffers) exhausted() bool { return m.held.Load() > maxBuffered }

// append is the built-in for up to packetSize bytes in all. old may be nil.
func (m *buffers) append(old *buffer, p []byte) *buffer {
	need := len(old.bytes()) + len(p)
	if old != nil && need <= cap(old.b) {
		old.b = append(old.b, p...)
		return old
	}
	class := 0
	for bufferSizes[class] < need {
		class++
	}
	grown, ok := bufferPools[class].Get().(*buffer)
	if !ok {
		grown = &buffer{b: make([]byte, 0, bufferSizes[class]), class: class}
	}
	m.held.Add(int64(cap(grown.b)))
	grown.b = append(append(grown.b[:0], old.bytes()...), p...)
	m.release(old)
	return grown
}

func (m *buffers) release(b *buffer) {
	if b != nil {
		m.held.Add(-int64(cap(b.b)))
		bufferPools[b.class].Put(b)
	}
}
