package serverprops

import (
	"fmt"
	"strings"
)

// Remedies are for a node that cannot join its controllers. Its own settings do not show whether
// those are brokers too, so it names them only once it waits. Each may be "".
type Remedies struct {
	// SoleVoter is for a controller port that is closed.
	SoleVoter string
	// WeakerListener is for controllers that protect their port better than this broker expects.
	WeakerListener string
}

// noteSoleVoter is for a node whose only voter may run standalone; see awaitsBrokers.
func (t *translation) noteSoleVoter(m member) {
	if len(m.voters) != 1 || m.self >= 0 {
		return
	}
	name := "nID, where ID is its node.id"
	if m.key == votersKey {
		name = t.name(m, m.voters[0].id)
	}
	t.Remedies.SoleVoter = "A sole voter that is also a broker may run standalone, and then takes no nodes: restart it with SLUICE_BOOTSTRAP=" + name
}

// noteWeakerListener is for a broker that falls back on the controller listener's protection.
// A controller that is also a broker does not: it has the inter-broker listener's too.
func (t *translation) noteWeakerListener(m member) {
	control, data := m.protocols[m.controller], m.protocols[m.interBroker]
	protocol, login := "PLAINTEXT", ""
	if control.TLS() || data.TLS() {
		protocol = "SSL"
	}
	if control.SASL() || t.Login.Listener != "" {
		protocol = "SASL_" + protocol
	}
	if t.Login.Listener == m.interBroker {
		login = fmt.Sprintf(", and give listener %s the mechanism (sasl.mechanism.controller.protocol) and the JAAS entry of listener %s", m.controller, m.interBroker)
	}
	t.Remedies.WeakerListener = fmt.Sprintf("Controllers that are also brokers expect %s from other nodes: on this node, set %s:%[1]s in %[3]s%s",
		protocol, m.controller, t.spelling(protocolMapKey), login)
}

// spelling is key as the operator writes it.
func (t *translation) spelling(key string) string {
	if line := t.Line(key); line != nil && strings.HasPrefix(line.Pos.File, "KAFKA_") {
		return line.Pos.File
	}
	return key
}
