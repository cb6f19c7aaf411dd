package transport

import (
	"net"
	"slices"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

// Probe is a message of the tests.
type Probe struct{ Text []byte }

func (p *Probe) AppendBinary(b []byte) ([]byte, error) { return append(b, p.Text...), nil }
func (p *Probe) UnmarshalBinary(b []byte) error {
	p.Text = append([]byte(nil), b...)
	return nil
}

// Kill ends a transport as the death of its process does.
func Kill(t *Transport) { t.end() }

// The tests' message has a number that no other has.
var _ = func() bool {
	wire = append(wire, packed[Probe](65000))
	return true
}()

// Server is the embedded NATS server.
func (t *Transport) Server() *server.Server { return t.carrier.(*wired).server }

// ListensForLines says whether others could connect directly.
func (t *Transport) ListensForLines() bool { return t.lines != nil }

// BreakLines ends the connections on which others bring this node records.
func (t *Transport) BreakLines() {
	t.lines.mu.Lock()
	defer t.lines.mu.Unlock()
	for conn := range t.lines.conns {
		conn.Close()
	}
}

// LinesAt is where others call this node.
func (t *Transport) LinesAt() string { return t.lines.listener.Addr().String() }

// Addresses has this machine say so of its addresses until the test ends.
func Addresses(t testing.TB, say func() ([]net.Addr, error)) {
	was := addresses
	addresses = say
	t.Cleanup(func() { addresses = was })
}

// Dials reports whether address is a configured route of the embedded server.
func (t *Transport) Dials(address string) bool {
	v, err := t.Server().Varz(nil)
	return err == nil && slices.Contains(v.Cluster.URLs, address)
}
