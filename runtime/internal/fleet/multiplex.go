package fleet

import (
	"time"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/fleet/mux"
)

const (
	// urgentResultBytes is the largest answer that overtakes others. Larger ones carry topologies or schemas.
	urgentResultBytes = 4 << 10
	// urgentSegmentBytes is enough for what opens, probes and acknowledges a stream of the tunnel.
	urgentSegmentBytes = 64
)

// Urgent reports whether f overtakes the batches and other bulk data on its connection.
func (f Frame) Urgent() bool {
	switch f.Op {
	case OpAppend:
		return false
	case OpSegment:
		return len(f.Data) <= urgentSegmentBytes
	case OpResult:
		return len(f.JSON) <= urgentResultBytes
	}
	return true
}

// NewMux returns a mux that sends with publish, at most rate bytes a second unless that is 0.
// publish must not keep the payload.
func NewMux(publish func(payload []byte), rate int64) *mux.Mux {
	return mux.New(mux.Options{
		SendWhole: publish,
		SendPart: func(header, data []byte) {
			payload := record.GetBuffer(frameHeaderBytes + len(header) + len(data))
			payload = append(Frame{Op: OpPart, Data: header}.appendTo(payload), data...)
			publish(payload)
			record.PutBuffer(payload)
		},
		Rate: rate,
	})
}

// Reassemble returns the payload of the next whole frame, if this payload is one or completes one.
func Reassemble(m *mux.Mux, payload []byte) (whole []byte, ok bool, err error) {
	f, _ := DecodeFrame(payload)
	if f.Op != OpPart {
		return payload, true, nil
	}
	whole, err = m.Receive(f.Data)
	return whole, whole != nil, err
}

// multiplex has a session exchange parts with its host.
func (g *gateway) multiplex(s *session) {
	m := NewMux(func(payload []byte) { g.port.publish(s.client, payload) }, 0)
	m.Split(true)
	s.mux.Store(m)
}

// send may lose the frame; the host then times out and reconnects.
func (g *gateway) send(s *session, f Frame) {
	m := s.mux.Load()
	if m == nil || f.Urgent() {
		g.port.send(s.client, f)
		return
	}
	if _, err := m.Send(f.Encode(), false); err != nil && !s.isClosed() {
		g.node.Log.Warn("cannot answer a host", "host", s.name, "err", err)
	}
}

// reassemble is Reassemble for a session, which it drops after an error.
func (g *gateway) reassemble(s *session, payload []byte) (whole []byte, ok bool) {
	m := s.mux.Load()
	if m == nil {
		return payload, true
	}
	whole, ok, err := Reassemble(m, payload)
	if err != nil {
		g.node.Log.Warn("closing the connection of a host", "host", s.name, "err", err)
		g.drop(s)
	}
	return whole, ok
}

// moving reports whether parts still cross, which on a thin link can delay a report for long.
func (s *session) moving(now time.Time) bool {
	m := s.mux.Load()
	return m != nil && now.Sub(m.LastHeard()) <= sessionTimeout
}

// clockSkew is how far a report's time is from the node's clock, or 0 if a slow link can explain
// it: the host has made the report after the node had heard from it last.
func (s *session) clockSkew(reported, now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if reported.Before(now) && reported.After(s.heard.Add(-maxClockSkew)) {
		return 0
	}
	return reported.Sub(now)
}
