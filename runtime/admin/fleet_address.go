package admin

import (
	"net"
	"os"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// fleetAddress is what a host passes to --join to reach this node; "" without --fleet. b may be nil.
func (s *Server) fleetAddress(b *broker.Broker) string {
	var advertised string
	if b != nil {
		self, _ := b.Controller().Image().Broker(b.Node())
		advertised = self.Host
	}
	machine, _ := os.Hostname() // dialable skips an empty name
	return dialable(s.Addresses()[fleet.Listener], advertised, machine)
}

// dialable replaces the host of a listener on all interfaces by the first of names that
// another machine could use.
func dialable(bound string, names ...string) string {
	host, port, err := net.SplitHostPort(bound)
	if err != nil || host != "" && !net.ParseIP(host).IsUnspecified() {
		return bound
	}
	for _, name := range names {
		if ip := net.ParseIP(name); name != "" && name != "localhost" && !ip.IsLoopback() && !ip.IsUnspecified() {
			return net.JoinHostPort(name, port)
		}
	}
	return net.JoinHostPort("localhost", port)
}
