package transport

import (
	"net"
	"slices"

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

// BreakDirect ends the direct connection to a node.
func (t *Transport) BreakDirect(node int32) {
	(*t.peers.Load())[node].direct.Load().abort(net.ErrClosed)
}

// Dials reports whether address is a configured route of the embedded server.
func (t *Transport) Dials(address string) bool {
	v, err := t.Server().Varz(nil)
	return err == nil && slices.Contains(v.Cluster.URLs, address)
}

// Fate decides what becomes of a frame.
func (n *MemoryNet) Fate(f Frame) Fate { return n.fate(f) }
