package serverprops

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies"
)

// secureNodes gives the one connection between nodes the protection of both listeners
// whose traffic it carries: the controller's and the inter-broker one.
func (t *translation) secureNodes(m member) {
	if t.in.Given["cluster-cert"] != "" {
		return // mutual TLS with a CA that the operator chose for nodes
	}
	control, data := m.protocols[m.controller], m.protocols[m.interBroker]
	if m.interBroker == "" {
		data = security.Plaintext
	}
	clientAuth := security.Props{Configs: t.values, Listener: m.controller}.Get("ssl.client.auth")
	mutual := control == security.SSL && strings.EqualFold(clientAuth, "required")
	switch {
	case control.TLS():
		t.Keystore = m.controller
	case data.TLS():
		t.Keystore = m.interBroker
	}
	mechanismKey := "sasl.mechanism.controller.protocol"
	switch {
	case t.in.Given["cluster-key"] != "":
	case control.SASL():
		t.Login.Listener = m.controller
	case data.SASL() && !mutual:
		t.Login.Listener, mechanismKey = m.interBroker, "sasl.mechanism.inter.broker.protocol"
	}
	refuse := func(key, message, hint string) {
		t.add(t.Line(t.firstSet(key, protocolMapKey, m.key)), Unsupported, codeUnsupported, topologies.Error, message, hint)
	}
	if !m.isController && (t.Keystore == m.interBroker || t.Login.Listener == m.interBroker) {
		const key, hint = "inter.broker.listener.name", "secure the controller listener alike, or pass --cluster-cert, --cluster-cert-key and --cluster-ca to every node"
		message := fmt.Sprintf("replication shares its connections with the controllers, whose listener (%s) is weaker than the inter-broker one (%s)", control, data)
		if public, _ := strconv.ParseBool(t.in.Given["insecure-public"]); !public && !t.Consent.Nodes {
			refuse(key, message, hint+", or accept that with --insecure-public")
			return
		}
		t.add(t.Line(t.firstSet(key, protocolMapKey)), Noted, codeDiffers, topologies.Warning, message+", so records travel between nodes as "+string(control), hint)
		t.noteWeakerListener(m)
		if t.Keystore == m.interBroker {
			t.Keystore = ""
		}
		if t.Login.Listener == m.interBroker {
			t.Login.Listener = ""
		}
	}
	if !m.isController && control.TLS() && data.TLS() {
		t.lendKeystore(m.interBroker, m.controller)
	}
	if t.Login.Listener != "" {
		t.Login.Mechanism = strings.ToUpper(cmp.Or(t.values[mechanismKey], "GSSAPI"))
		if t.Login.Mechanism != "PLAIN" && !strings.HasPrefix(t.Login.Mechanism, "SCRAM-SHA-") {
			refuse(mechanismKey, fmt.Sprintf("nodes cannot log in to each other with %q (%s)", t.Login.Mechanism, mechanismKey),
				"pass --cluster-key with the same secret file to every node")
			return
		}
		t.note(mechanismKey, "nodes prove themselves with a key derived from the password in %s, so that password must be the same on every node; otherwise pass --cluster-key", t.Login.Key())
	}
	if t.Keystore != "" {
		t.note(t.firstSet(protocolMapKey, m.key), "nodes use TLS with the keystore and truststore of listener %s", t.Keystore)
	}
}

// lendKeystore gives the listener to the keystore of from, unless it has one. A Kafka broker only
// dials its controllers and may need none for that; here other brokers connect the same way.
func (t *translation) lendKeystore(from, to string) {
	if own := (security.Props{Configs: t.values, Listener: to}); own.Get("ssl.keystore.location")+own.Get("ssl.keystore.key") != "" {
		return
	}
	for key, value := range t.values {
		if rest, ok := strings.CutPrefix(key, "listener.name."+strings.ToLower(from)+".ssl.key"); ok {
			t.Configs["listener.name."+strings.ToLower(to)+".ssl.key"+rest] = value
		}
	}
}
