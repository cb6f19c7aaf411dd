package agent

import (
	"net"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// insideFor is Env.Inside for one source or channel. Its connections carry its
// path, which the actor tree shows as the peer of their producers and consumers, and
// the agent's name for ACLs.
func (g *Agent) insideFor(kind, name string) clientprops.Inside {
	inside, path := g.env.Inside, "agent/"+g.name+"/"+kind+"/"+name
	if inside == nil {
		return nil
	}
	return func(address string) net.Conn {
		conn := inside(address)
		if owned, ok := conn.(interface{ SetOwner(path string) }); ok {
			owned.SetOwner(path)
		}
		if labeled, ok := conn.(interface{ SetAgent(name string) }); ok {
			labeled.SetAgent(g.name)
		}
		return conn
	}
}

// insideOf is insideFor with the component's own consumer group, for which it needs no ACL.
func (g *Agent) insideOf(c *topologies.Component) clientprops.Inside {
	return channel.WithPrivate(g.insideFor(string(c.Kind.Category), c.Name), "", c.OwnGroup())
}
