package node

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/config"
)

// lookupMax bounds the lookup of an advertised host.
const lookupMax = 5 * time.Second

// checkRehearsal refuses the first start of a rehearsal that would send its clients to the original,
// as it does with the original's --kafka-advertise.
func checkRehearsal(c config.Node, store *persistence.Store) error {
	if !broker.IsRehearsal(store) || !broker.IsCopy(store) {
		return nil
	}
	original, _, err := broker.StoredMetadata(store)
	if err != nil {
		return err
	}
	listeners, _ := c.Kafka.Listeners() // Check reports the error
	for _, l := range listeners {
		taken := slices.ContainsFunc(original.Brokers, func(b controller.Broker) bool { return advertises(b, l.Advertise) })
		if l.Advertise != "" && taken && !leadsTo(l.Advertise, l.Listen) {
			return &wrongDirectory{c.Dir, "holds a rehearsal, and " + l.Advertise + " is an address of the original: change --kafka-advertise, or clients would write there"}
		}
	}
	return nil
}

// leadsTo reports whether address is that of a listener on this machine.
func leadsTo(address, listen string) bool {
	host, port, _ := net.SplitHostPort(address) // Check has parsed both
	bound, boundPort, _ := net.SplitHostPort(listen)
	if port != boundPort {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupMax)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // an unknown name is not this machine's
	if ip := net.ParseIP(bound); ip != nil && !ip.IsUnspecified() {
		return slices.ContainsFunc(ips, ip.Equal)
	}
	own, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && slices.ContainsFunc(ips, network.IP.Equal)
	})
}
