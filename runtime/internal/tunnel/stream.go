package tunnel

import (
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// stream is one end of a connection through the tunnel.
type stream struct {
	tunnel *Tunnel
	id     streamID
	conn   net.Conn

	wanted    uint64        // the next segment to take; belongs to Tunnel.Receive
	incoming  chan []byte   // taken, and not yet written to conn
	delivered atomic.Uint64 // segments that conn has read

	sent  uint64        // belongs to sendAll
	acked atomic.Uint64 // segments that the other end has delivered
	heard chan struct{} // an ack has come, perhaps an old one

	ending sync.Once
	done   chan struct{}
}

func (s *stream) post(kind Kind, seq uint64, data []byte) {
	o := &s.tunnel.o
	o.Send(s.id.peer, Segment{Kind: kind, From: o.Node, Stream: s.id.number, Seq: seq, Data: data})
}

// sendAll sends what conn writes. preamble is nil at the accepting end.
func (s *stream) sendAll(preamble func() []byte) {
	defer s.end()
	size := segmentBytes
	if s.tunnel.o.Reliable {
		size = reliableSegmentBytes
	}
	buffer := make([]byte, size)
	for {
		n, err := s.conn.Read(buffer)
		if n > 0 && s.sent == 0 && preamble != nil && !s.send(kindOpen, preamble()) {
			return
		}
		if n > 0 && !s.send(kindData, buffer[:n]) || err != nil {
			return
		}
	}
}

// send returns true once the other end has delivered the segment.
func (s *stream) send(kind Kind, data []byte) bool {
	seq := s.sent
	s.sent++
	s.post(kind, seq, data)
	resend := time.NewTicker(resendAfter)
	defer resend.Stop()
	repeated := seq
	if s.tunnel.o.Reliable {
		kind, repeated, data = kindProbe, 0, nil
		resend.Reset(probeAfter)
	}
	for lastHeard := time.Now(); s.acked.Load() <= seq; {
		select {
		case <-s.heard:
			lastHeard = time.Now()
		case <-resend.C:
			if time.Since(lastHeard) > silenceMax {
				return false
			}
			s.post(kind, repeated, data)
		case <-s.done:
			return false
		}
	}
	return true
}

func (s *stream) receive(m Segment) {
	switch {
	case m.Kind == kindReset:
		s.end()
	case m.Kind == kindAck:
		s.acked.Store(max(s.acked.Load(), m.Seq))
		task.Notify(s.heard)
	case m.Kind == kindData && m.Seq == s.wanted:
		select {
		case s.incoming <- m.Data:
			s.wanted++
		default: // only from a sender that does not wait for its ack
		}
	case m.Seq > s.wanted: // a repeated open has begun the stream again
		s.end()
	default: // a repeat: the ack was lost, or the reader is slow
		s.post(kindAck, s.delivered.Load(), nil)
	}
}

func (s *stream) deliverAll() {
	defer s.end()
	for {
		select {
		case data := <-s.incoming:
			if _, err := s.conn.Write(data); err != nil {
				return
			}
			s.post(kindAck, s.delivered.Add(1), nil)
		case <-s.done:
			return
		}
	}
}

// end closes this end and tells the other. If that is lost, its next segment is refused.
func (s *stream) end() {
	s.ending.Do(func() {
		t := s.tunnel
		t.mu.Lock()
		delete(t.streams, s.id)
		t.mu.Unlock()
		close(s.done)
		_ = s.conn.Close()
		s.post(kindReset, 0, nil)
	})
}

// start copies in both directions. A panic ends the stream, as any other end of either does.
func (s *stream) start(preamble func() []byte) {
	owner := task.Logged(nil, "tunnel stream")
	task.Go(owner, func() { s.sendAll(preamble) })
	task.Go(owner, s.deliverAll)
}

// Kind is what a Segment does.
type Kind uint8

// The numbers go over the wire.
const (
	kindOpen  Kind = 1 // begins a stream; its Data is the preamble
	kindData  Kind = 2
	kindAck   Kind = 3 // Seq is the next segment that the receiver wants
	kindReset Kind = 4 // ends a stream
	kindNote  Kind = 5 // belongs to no stream
	kindProbe Kind = 6 // with Seq 0, so that every release answers it as a repeat
)

// Segment is the one message between the tunnels of two nodes.
type Segment struct {
	Kind   Kind
	From   int32 // the sender's node
	Stream uint64
	Seq    uint64
	Data   []byte
}

const headerBytes = 1 + 4 + 8 + 8

// AppendBinary appends the wire form of s.
func (s *Segment) AppendBinary(b []byte) ([]byte, error) {
	b = binary.BigEndian.AppendUint32(append(b, byte(s.Kind)), uint32(s.From))
	b = binary.BigEndian.AppendUint64(b, s.Stream)
	b = binary.BigEndian.AppendUint64(b, s.Seq)
	return append(b, s.Data...), nil
}

// UnmarshalBinary reads the wire form, and keeps no part of b.
func (s *Segment) UnmarshalBinary(b []byte) error {
	if len(b) < headerBytes || len(b) > headerBytes+segmentBytes {
		return errors.New("tunnel segment has a wrong size")
	}
	*s = Segment{Kind: Kind(b[0]), From: int32(binary.BigEndian.Uint32(b[1:])), Stream: binary.BigEndian.Uint64(b[5:]), Seq: binary.BigEndian.Uint64(b[13:])}
	if len(b) > headerBytes {
		s.Data = slices.Clone(b[headerBytes:])
	}
	return nil
}
