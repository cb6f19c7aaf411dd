package agent

import (
	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// insideFor is Env.Inside for one source or channel. Its connections carry its
// path, which the actor tree shows as the peer of their producers and consumers, and
// the agent's name for ACLs.
func (g *Agent) insideFor(kind, name string) clientprops.Inside {
	return g.env.Inside.WithLabel(func(l clientprops.Label) {
		l.SetOwner("agent/" + g.name + "/" + kind + "/" + name)
		l.SetAgent(g.name)
	})
}

// insideOf is insideFor with the component's own consumer group, for which it needs no ACL.
func (g *Agent) insideOf(c *topologies.Component) clientprops.Inside {
	return channel.WithPrivate(g.insideFor(string(c.Kind.Category), c.Name), "", c.OwnGroup())
}
