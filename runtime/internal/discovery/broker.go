package discovery

import (
	"cmp"
	"context"
	"net"
	"os"
	"slices"
	"time"
)

// Peers is what a broker's settings suggest about other brokers.
type Peers int

// The degrees, in ascending order.
const (
	PeersUnlikely Peers = iota
	PeersPossible
	PeersLikely
)

// Broker is a node that looks for others.
type Broker struct {
	ID      int32
	Dir     string
	HasData bool // Dir holds a store
	// WasStandalone means that the store last ran standalone, so it can join no existing cluster.
	WasStandalone bool
	// Joinable means that the broker, if standalone, restarts with its node port for a later one.
	Joinable bool
	Peers    Peers
	// OpensPort makes a new broker that finds no other a cluster of one, which they can join later.
	OpensPort bool
	// Listen is the HOST:PORT for other nodes. An empty host is every interface.
	Listen string
	// Host is what its inter-broker listener advertises; "" is the machine's name.
	Host string
	// TLS means that other nodes must dial Host, which the certificate names.
	TLS bool
	// Listeners are published for tools with --zookeeper, as PROTOCOL://HOST:PORT,...
	Listeners string
}

const lookupTimeout = 2 * time.Second

// nodeAddress is where other brokers reach b. The advertised host may be that of a published
// port, and nobody has published this one; but the brokers share a network with ZooKeeper.
func (b Broker) nodeAddress(ctx context.Context, zooKeeper string) string {
	bound, port, _ := net.SplitHostPort(b.Listen)
	machine, _ := os.Hostname()
	host := cmp.Or(b.Host, machine)
	switch {
	case b.TLS:
	case bound != "":
		host = bound
	default:
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		if own := localIP(ctx, zooKeeper); own.IsGlobalUnicast() && !resolvesTo(ctx, b.Host, own) {
			host = own.String()
		}
	}
	return net.JoinHostPort(host, port)
}

// localIP is this machine's address on the route to server, or nil. It sends nothing.
func localIP(ctx context.Context, server string) net.IP {
	conn, err := new(net.Dialer).DialContext(ctx, "udp", server)
	if err != nil {
		return nil
	}
	defer func() { _ = conn.Close() }()
	return conn.LocalAddr().(*net.UDPAddr).IP
}

func resolvesTo(ctx context.Context, host string, ip net.IP) bool {
	found, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // unknown: no
	return slices.ContainsFunc(found, ip.Equal)
}

// Cluster is a broker's place among the others.
type Cluster struct {
	Voters  []int32
	Address string   // its own
	Others  []string // the addresses of all that have ever registered
}

func (r record) clusterOf(self int32) Cluster {
	c := Cluster{Voters: r.Voters, Address: r.Brokers[self].Address}
	for _, id := range r.ids() {
		if id != self {
			c.Others = append(c.Others, r.Brokers[id].Address)
		}
	}
	return c
}
