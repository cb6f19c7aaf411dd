package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

const useBroker = "; use --bootstrap-server with a broker's address"

// controllerPlan is what a node's settings allow Kafka's clients on its controller listener, which is
// its cluster port if it has one. Nobody gets more there than on the client listeners, or than from Kafka.
type controllerPlan struct {
	// listener has no address if the node has no such port.
	listener config.Listener
	// refusal is what clients are told; "" serves them.
	refusal string
	// healthChecks means that, despite the refusal, the node's own user may describe the quorum.
	healthChecks bool
}

func planController(c config.Node) controllerPlan {
	p := controllerPlan{listener: config.Listener{Name: "CONTROLLER", Protocol: security.Plaintext}}
	declared := false
	if file := c.ServerProperties; file != nil && file.Controller.Name != "" {
		l := file.Controller
		p.listener, declared = config.Listener{Name: l.Name, Listen: l.Listen, Advertise: l.Advertise, Protocol: l.Protocol}, true
	}
	if c.Cluster.Listen != "" {
		p.listener.Listen, p.listener.Advertise = c.Cluster.Listen, cmp.Or(p.listener.Advertise, c.Cluster.Advertise)
	}
	clients, _ := c.Kafka.Listeners() // Check has reported the error
	authenticates := func(l config.Listener) bool {
		clientAuth := strings.TrimSpace(listenerProps(c.Kafka, l).Get("ssl.client.auth"))
		return l.Protocol.SASL() || l.Protocol.TLS() && strings.EqualFold(clientAuth, "required")
	}
	public := func(l config.Listener) bool { return config.CheckBind("", l.Listen, false) != nil }
	var guard string // what a listener without authentication would bypass
	switch {
	case authenticates(p.listener):
	case c.Cluster.Authenticated():
		guard = "its nodes must authenticate"
	case slices.ContainsFunc(clients, authenticates):
		guard = "the node's clients must authenticate"
	case !declared && slices.ContainsFunc(clients, func(l config.Listener) bool { return l.Protocol.TLS() }):
		guard = "the node's clients use TLS"
	case !declared && len(clients) == 0:
		guard = "the node serves no Kafka clients"
	case len(clients) > 0 && public(p.listener) && !slices.ContainsFunc(clients, public):
		guard = "the node serves only clients on its own machine"
	}
	switch {
	case !declared && c.ServerProperties.Line("process.roles") != nil:
		p.refusal = "this node is not a controller: this is its port for other nodes" + useBroker
	case guard != "" && declared:
		p.healthChecks = true
		p.refusal = fmt.Sprintf("listener %s does not authenticate clients, and %s%s, or give the listener SASL or ssl.client.auth=required", p.listener.Name, guard, useBroker)
	case guard != "":
		p.refusal = "the cluster port does not authenticate Kafka clients, and " + guard + useBroker
	}
	return p
}
