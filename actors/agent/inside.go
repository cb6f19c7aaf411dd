package agent

import (
	"net"

	"github.com/sluicehq/sluice/topologies/clientprops"
)

// insideFor is Env.Inside for one source or channel. Its connections carry its
// path, which the actor tree shows as the peer of their producers and consumers.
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
		return conn
	}
}
