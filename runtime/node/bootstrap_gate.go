package node

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/runtime/config"
)

// absentWait is how long an empty node waits for peers that --bootstrap-expect does not require.
// It has to end: a script may start them only once this node is ready.
const absentWait = 10 * time.Second

// bootstrapGate keeps an empty node from creating a cluster while a peer that may have one has not
// answered. A first start and a lost disk look alike until then. The zero value never waits.
type bootstrapGate struct {
	// voters are the names in --bootstrap.
	voters []string
	// routes are the addresses of other nodes. They name the peers of a sole bootstrap voter.
	routes []string
	expect int
	// controllerOnly: there are brokers, which have the metadata too, and which no setting names.
	controllerOnly bool
}

func newBootstrapGate(c config.Cluster) bootstrapGate {
	g := bootstrapGate{voters: c.Bootstrap, expect: int(c.Expect), controllerOnly: c.ControllerOnly}
	if len(g.voters) == 1 {
		g.routes = otherRoutes(c)
	}
	return g
}

// otherRoutes are the routeAddresses that do not lead to this node.
func otherRoutes(c config.Cluster) []string {
	return slices.DeleteFunc(routeAddresses(c), func(a string) bool { return a == c.Advertise || a == c.Listen || leadsTo(a, c.Listen) })
}

// routeAddresses returns --routes as HOST:PORT, without passwords.
func routeAddresses(c config.Cluster) (addresses []string) {
	for _, route := range c.Routes {
		if u, err := url.Parse(route); err == nil && !slices.Contains(addresses, u.Host) {
			addresses = append(addresses, u.Host)
		}
	}
	return addresses
}

// absent counts and describes the nodes that the settings name, and that have not answered.
func (g bootstrapGate) absent(v peerView) (count int, who string) {
	if count = len(g.routes) - v.routed; count > 0 {
		return count, fmt.Sprintf("%d of the nodes at %s", count, strings.Join(g.routes, ", "))
	}
	names := slices.DeleteFunc(slices.Clone(g.voters), func(name string) bool {
		id, _ := config.NumberOf(name)
		return slices.Contains(v.connected, id)
	})
	return len(names), strings.Join(names, ", ")
}

// step reports whether the node waits, and why unless that ends within peersWait.
func (g bootstrapGate) step(v peerView) (waits bool, why string) {
	const (
		waiting  = "this data directory is empty, and another node may have the cluster: waiting for %s. "
		required = waiting + "Start them, or check their addresses and keys. " +
			"Only if no cluster exists yet, start this node once with --bootstrap-expect %d (SLUICE_BOOTSTRAP_EXPECT)"
		optional = waiting + "After %v it may create a new cluster without them; --bootstrap-expect rules that out"
	)
	named := len(g.voters) + len(g.routes)
	absent, who := g.absent(v)
	answered := named - absent
	switch {
	case len(g.voters) == 0:
		return false, ""
	case v.inCluster: // it joins, and the broker needs to know which bootstrap voters are members
		return len(g.voters) > 1 && absent > 0 && v.waited < peersWait, ""
	case g.expect <= named && answered < g.expect: // another empty node is no substitute for a named one
		return true, fmt.Sprintf(required, who, answered)
	case len(v.connected) < g.expect:
		return true, fmt.Sprintf(required, fmt.Sprintf("%d more of %d nodes", g.expect-len(v.connected), g.expect), answered)
	case v.waited >= absentWait:
		return false, ""
	case g.expect == 0 && absent > 0:
		return true, fmt.Sprintf(optional, who, absentWait)
	case g.controllerOnly && len(v.connected) <= answered:
		return true, fmt.Sprintf(optional, "the brokers", absentWait)
	}
	return absent > 0 && v.waited < peersWait, ""
}
