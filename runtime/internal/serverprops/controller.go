package serverprops

import (
	"slices"

	"github.com/sluicehq/sluice/runtime/internal/security"
)

// ControllerListener is where Kafka's tools reach a controller.
type ControllerListener struct {
	Name     string
	Protocol security.Protocol
	// Listen is for a node without a cluster port; "" opens none. Advertise may be "".
	Listen, Advertise string
	// Flaw is why no client can log in, or nil.
	Flaw error
}

func (t *translation) controllerListener(m member) {
	own, listens := find(m.listen, m.controller)
	if !m.isController || !listens {
		return
	}
	t.Controller = ControllerListener{Name: own.name, Protocol: m.protocols[own.name]}
	if t.given("cluster") {
		return // the flag has replaced the listener's addresses
	}
	if told, ok := find(m.advertised, own.name); ok {
		t.Controller.Advertise = told.String()
	} else if m.self >= 0 {
		t.Controller.Advertise = m.voters[m.self].String()
	}
	if own.wildcard() && !t.Consent.Nodes && !slices.ContainsFunc(m.voters, func(v voter) bool { return !v.loopback() }) {
		own.host = "127.0.0.1" // as for a cluster port
	}
	if !t.given("kafka") { // which may have taken the port
		t.Controller.Listen = own.String()
	}
}
