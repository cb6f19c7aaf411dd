package clientprops

import (
	"context"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/client/stall"
)

// Inside opens a connection without a socket to the broker that clients reach at
// address, host:port, where that broker is in this process. Else it returns nil.
type Inside func(address string) net.Conn

// Label is the part of a connection from an Inside on which its client says who it is, before
// the first write.
type Label interface {
	// SetAgent names the agent, as whose principal the client acts.
	SetAgent(name string)
	// SetOwner names the component. The actor tree shows it in place of an address.
	SetOwner(path string)
	// SetPrivate names the topic and group ("": none) that exist only for the component, which
	// needs no ACLs for them.
	SetPrivate(topic, group string)
}

// WithLabel returns an Inside that has set fill in the Label of each connection; nil if inside is.
// A plain socket to another node of an unsecured cluster has no Label, and needs none.
func (inside Inside) WithLabel(set func(Label)) Inside {
	if inside == nil {
		return nil
	}
	return func(address string) net.Conn {
		conn := inside(address)
		if label, ok := conn.(Label); ok {
			set(label)
		}
		return conn
	}
}

// dialTimeout is what franz-go gives a connection that is told nothing else.
const dialTimeout = 10 * time.Second

// Option has a client connect by inside where it can, and by TCP elsewhere. A
// client is told the addresses of all brokers and sees no difference; so whoever
// starts at another node of the cluster comes to its own node this way, too.
func (inside Inside) Option(timeout time.Duration) kgo.Opt {
	outside := stall.Dialer(timeout)
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		if inside != nil {
			if conn := inside(address); conn != nil {
				return conn, nil
			}
		}
		return outside(ctx, network, address)
	})
}

// Through has the client connect by inside where it can. One that is
// [Client.Secured] always uses a socket. Either way its timeouts then count
// only the time in which no bytes move; inside may be nil for that alone.
func (c *Client) Through(inside Inside) {
	if c.tls != nil {
		return
	}
	if c.Secured() {
		inside = nil
	}
	c.Options = append(c.Options, inside.Option(c.setupTimeout()))
}

func (c *Client) setupTimeout() time.Duration {
	if given, ok := c.Span("socket.connection.setup.timeout.ms"); ok {
		return given
	}
	return dialTimeout
}
