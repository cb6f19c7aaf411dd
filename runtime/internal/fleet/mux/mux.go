// Package mux shares one ordered connection between large messages and urgent ones.
//
// A large message crosses in parts that the peer acknowledges, and only about a second's worth
// of them is in flight. So whatever else is sent waits about a second in socket buffers and
// routers, however thin the link is, and the acknowledgements tell a slow link from a dead one.
package mux

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// MaxMessageBytes limits a message, also once it is decompressed.
	MaxMessageBytes = 8<<20 + 64<<10
	// A sender has begun at most maxBegun messages. It begins one above smallBytes only
	// while those have less than maxBegunBytes, which bounds the receiver's memory.
	maxBegun      = 32
	maxBegunBytes = 2 << 20
	smallBytes    = 64 << 10
	// An urgent message goes whole up to wholeBytes. Above maxUrgentBytes it waits like others.
	wholeBytes     = 4 << 10
	maxUrgentBytes = 128 << 10
)

// Options connect a Mux to its connection. The functions must not keep their argument.
// If one fails to send, the connection has to end.
type Options struct {
	// SendWhole sends a message as it is.
	SendWhole func(message []byte)
	// SendPart sends header and data as one, for the peer's Receive.
	SendPart func(header, data []byte)
	// Rate caps what is sent, in bytes a second. 0 is no cap.
	Rate int64
}

// Mux is one end of a connection. It is safe for concurrent use. Until Split it sends
// messages whole, since the peer takes parts only after the handshake.
type Mux struct {
	o Options

	mu       sync.Mutex
	split    bool
	compress bool
	closed   bool
	queue    []*Transfer // neither sent in full nor cancelled, in the order of their turns
	lastID   uint32
	window   window
	limiter  limiter
	wake     *time.Timer // for the limiter; nil until it is needed
	scratch  [headerBytes]byte
	incoming assembler
	// When the last acknowledgement and the last part have come.
	ackedAt, receivedAt time.Time
}

// Transfer is a message that was given to Send. Its Mux's lock guards it.
type Transfer struct {
	mux    *Mux
	header header // Offset is how much of data has been sent
	data   []byte // nil once it is sent or cancelled
	sent   bool
	// The message has arrived when the peer has acknowledged this many parts.
	lastPart uint64
	arrived  bool
	progress time.Time
}

// New returns an end that has sent nothing.
func New(o Options) *Mux {
	return &Mux{o: o, window: newWindow(), limiter: limiter{rate: o.Rate}}
}

// Split says that the peer takes parts. With compress they are compressed.
func (m *Mux) Split(compress bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.split = true
	m.compress = compress
}

// Send takes over a message. An urgent one overtakes the others, and waits for neither the
// window nor the cap. The others take turns, and so may arrive in any order.
func (m *Mux) Send(message []byte, urgent bool) (*Transfer, error) {
	if len(message) > MaxMessageBytes {
		return nil, fmt.Errorf("the message has %d bytes, and the limit is %d", len(message), MaxMessageBytes)
	}
	t := &Transfer{mux: m, data: message, progress: time.Now()}
	m.mu.Lock()
	compress := m.compress
	m.mu.Unlock()
	if compress {
		t.data, t.header.Expanded = pack(message)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastID++
	t.header.ID = m.lastID
	t.header.Size = uint32(len(t.data))
	switch {
	case m.closed:
		return nil, errors.New("the connection is closed")
	case urgent && len(t.data) <= maxUrgentBytes:
		whole := !m.split || t.header.Expanded == 0 && len(t.data) <= wholeBytes
		for !t.sent {
			m.limiter.owe(m.emit(t, whole))
		}
	default:
		m.queue = append(m.queue, t)
		m.pump()
	}
	return t, nil
}

// pump sends what the window and the cap allow.
func (m *Mux) pump() {
	for m.window.open() {
		i := m.nextTurn()
		if i < 0 {
			return
		}
		now := time.Now()
		if wait := m.limiter.wait(now); wait > 0 {
			m.pumpAfter(wait)
			return
		}
		t := m.queue[i]
		m.queue = slices.Delete(m.queue, i, i+1)
		m.limiter.pay(now, m.emit(t, !m.split))
		if !t.sent {
			m.queue = append(m.queue, t)
		}
	}
}

// nextTurn returns the index of the first message that has begun or may begin, or -1.
func (m *Mux) nextTurn() int {
	begun, begunBytes := 0, 0
	for _, t := range m.queue {
		if t.header.Offset > 0 {
			begun++
			begunBytes += len(t.data)
		}
	}
	return slices.IndexFunc(m.queue, func(t *Transfer) bool {
		return t.header.Offset > 0 || begun < maxBegun && (len(t.data) <= smallBytes || begunBytes < maxBegunBytes)
	})
}

func (m *Mux) pumpAfter(wait time.Duration) {
	if m.wake != nil {
		m.wake.Reset(wait)
		return
	}
	m.wake = time.AfterFunc(wait, task.Guard(task.Logged(nil, "uplink cap"), func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.pump()
	}))
}

// emit sends the next part of t, or all of t, and returns how many bytes of it that were.
func (m *Mux) emit(t *Transfer, whole bool) int {
	rest := t.data[t.header.Offset:]
	if whole {
		m.o.SendWhole(rest)
	} else {
		rest = rest[:min(len(rest), m.partBytes())]
		m.sendPart(t.header, rest)
	}
	t.header.Offset += uint32(len(rest))
	if t.header.Offset == t.header.Size {
		t.data = nil
		t.sent = true
		t.lastPart = m.window.sent
		t.arrived = m.window.acked == t.lastPart
	}
	return len(rest)
}

// partBytes keeps a part to a fraction of a second, on the link and under the cap.
func (m *Mux) partBytes() int {
	size := m.window.size / 4
	if m.o.Rate > 0 {
		size = int(min(int64(size), m.o.Rate/8))
	}
	return min(max(size, minPartBytes), maxPartBytes)
}

func (m *Mux) sendPart(h header, data []byte) {
	h.Kind = kindPart
	h.Number = uint32(m.window.sent)
	m.window.send(time.Now(), len(data))
	m.o.SendPart(h.append(m.scratch[:0]), data)
}

// Receive takes what the peer has given to SendPart, and returns the message that it completes,
// or nil. After an error the connection has to end. One goroutine at a time calls it.
func (m *Mux) Receive(part []byte) ([]byte, error) {
	h, data, err := parse(part)
	if err != nil {
		return nil, err
	}
	message, err := m.receive(h, data)
	if message == nil || h.Expanded == 0 {
		return message, err
	}
	return unpack(message, h.Expanded)
}

func (m *Mux) receive(h header, data []byte) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	switch {
	case m.closed:
		return nil, nil
	case h.Kind == kindPart:
		message, err := m.incoming.add(h, data)
		if err == nil {
			m.receivedAt = now
			m.o.SendPart(header{Kind: kindAck, Number: h.Number}.append(m.scratch[:0]), nil)
		}
		return message, err
	case m.window.acked == m.window.sent || h.Number != uint32(m.window.acked):
		return nil, fmt.Errorf("part %d is acknowledged out of order", h.Number)
	}
	m.ackedAt = now
	m.window.ack(now)
	m.pump()
	return nil, nil
}

// LastHeard is when Receive last got something.
func (m *Mux) LastHeard() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return later(m.ackedAt, m.receivedAt)
}

// Rate estimates the bytes a second that messages have to share, or is 0 if nothing limits them now.
func (m *Mux) Rate() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	link := int64(float64(m.window.size) / targetDelay.Seconds())
	if m.window.open() || m.o.Rate > 0 && m.o.Rate < link {
		return m.o.Rate
	}
	return link
}

// Close drops what is unsent or incomplete.
func (m *Mux) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	m.queue = nil
	m.incoming = assembler{}
	if m.wake != nil {
		m.wake.Stop()
	}
}

// Size is that of the message as it is sent.
func (t *Transfer) Size() int { return int(t.header.Size) }

// LastProgress is when the message, or something that may be its answer, was last seen to move.
// It is as precise as the time between two calls.
func (t *Transfer) LastProgress() time.Time {
	m := t.mux
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case t.arrived:
	case !t.sent && m.window.acked == m.window.sent: // it waits for the cap alone
		t.progress = time.Now()
	default:
		t.progress = later(t.progress, m.ackedAt)
		t.arrived = t.sent && m.window.acked >= t.lastPart
	}
	return later(t.progress, m.receivedAt)
}

// Cancel reports whether the peer is sure never to get the message. Once all is sent, it may.
func (t *Transfer) Cancel() bool {
	m := t.mux
	m.mu.Lock()
	defer m.mu.Unlock()
	if i := slices.Index(m.queue, t); i >= 0 {
		m.queue = slices.Delete(m.queue, i, i+1)
		t.data = nil
		if t.header.Offset > 0 {
			m.sendPart(header{ID: t.header.ID}, nil)
		}
	}
	return !t.sent
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
