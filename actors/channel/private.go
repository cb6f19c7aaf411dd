package channel

import (
	"net"

	"github.com/sluicehq/sluice/topologies/clientprops"
)

// withPrivate tells the broker which topic and group ("": none) exist only for this
// channel, so that the agent needs no ACLs for them.
func withPrivate(inside clientprops.Inside, topic, group string) clientprops.Inside {
	if inside == nil {
		return nil
	}
	return func(address string) net.Conn {
		conn := inside(address)
		if labeled, ok := conn.(interface{ SetPrivate(topic, group string) }); ok {
			labeled.SetPrivate(topic, group)
		}
		return conn
	}
}
