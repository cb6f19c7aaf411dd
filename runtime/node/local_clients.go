package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/runtime/internal/registry/hosted"
	"github.com/sluicehq/sluice/runtime/kafka"
)

// LocalClients returns what makes Kafka clients for the admin API; nil without a broker.
func (ks *kafkaService) LocalClients() *localclient.Factory {
	if !runsBroker(ks.env.Config) {
		return nil
	}
	f := &localclient.Factory{Seed: kafka.InsideAddr, Dial: ks.dialAs}
	f.AnonymousLocal, f.AnonymousRemote = servesAnonymous(ks.env.Config.Kafka)
	return f
}

// servesAnonymous reports whether clients on this machine, and on others, need no
// credentials. One listener that wants them is enough for a no: the node cannot tell
// whom a firewall lets reach the others.
func servesAnonymous(k config.Kafka) (local, remote bool) {
	listeners, _ := k.Listeners() // Check reports the error
	for _, l := range listeners {
		clientAuth := strings.TrimSpace(listenerProps(k, l).Get("ssl.client.auth"))
		if l.Protocol.SASL() || l.Protocol.TLS() && strings.EqualFold(clientAuth, "required") {
			return false, false
		}
		host, _, _ := net.SplitHostPort(l.Listen)
		local, remote = true, remote || !loopback(host)
	}
	return local, remote
}

// callerPreamble precedes the identity of an HTTP caller in the tunnel. A node too old to
// know callers then refuses the connection, where it would take them for anonymous.
const callerPreamble = "caller "

// dialAs reaches other nodes through the tunnel, secured or not: a node may be unable to
// connect to the address that another advertises to clients.
func (ks *kafkaService) dialAs(address string, id inprocess.Identity) (net.Conn, error) {
	s := ks.served.Load()
	if s == nil {
		return nil, errors.New("the broker is still starting")
	}
	brokers := s.broker.Catalog.Controller().Image().Brokers
	at := slices.IndexFunc(brokers, func(b controller.Broker) bool { return advertises(b, address) })
	if address == kafka.InsideAddr || at >= 0 && brokers[at].Node == s.broker.Catalog.Node() {
		if conn := identified(s.inside.Connect(), id); conn != nil {
			return conn, nil
		}
		return nil, errors.New("the broker is shutting down")
	}
	tunnel := ks.agentAccess.tunnel
	if at < 0 || tunnel == nil {
		return nil, fmt.Errorf("no node of the cluster advertises %s", address)
	}
	if node := brokers[at].Node; ks.agentAccess.isDown(node) {
		// After ErrClosed the client retries with new metadata. In the tunnel it would wait out three timeouts.
		return nil, fmt.Errorf("node %d is down: %w", brokerid.Of(node), net.ErrClosed)
	}
	preamble, _ := json.Marshal(id) // strings always encode
	if id.Caller != "" {
		preamble = append([]byte(callerPreamble), preamble...)
	}
	client, end := inprocess.Pipe()
	tunnel.Join(end, brokers[at].Node, func() []byte { return preamble })
	return client, nil
}

// Schemas returns the node's schema registry and its decoder.
func (ks *kafkaService) Schemas() (*hosted.Registry, *schema.Decoder) {
	return ks.schemas.registry, ks.schemas.decoder
}
