package node

import (
	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/link"
)

// linkService mirrors the topics of other clusters.
type linkService struct{ links *link.Service }

func newLinkService(ks *kafkaService) linkService {
	return linkService{link.New(link.Env{Broker: ks.cluster.Broker, Clients: ks.LocalClients(), Peers: ks.peers, Store: ks.store, Tree: ks.tree, Log: ks.opt.Log})}
}

// Links is for the admin API.
func (s linkService) Links() *link.Service { return s.links }

// linkWarnings do not make the node unready: a standby must serve when its source is down.
func (s linkService) linkWarnings() (warnings []admin.Reason) {
	for _, h := range s.links.Health() {
		if h.Problems > 0 {
			warnings = append(warnings, admin.Reason{Part: "link/" + h.Link, State: agent.Backoff, Reason: h.Warning})
		}
	}
	return warnings
}
