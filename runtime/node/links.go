package node

import (
	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/link"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
)

// linkService mirrors the topics of other clusters.
type linkService struct{ links *link.Service }

func newLinkService(ks *kafkaService) linkService {
	memory := linkmem.New(ks.memory.Links())
	memory.MakeRoom = ks.memory.MakeRoomForLinks
	return linkService{link.New(link.Env{
		Broker: ks.cluster.Broker, Clients: ks.LocalClients(), Peers: ks.peers, Store: ks.store, Tree: ks.tree, Log: ks.opt.Log,
		Standbys: ks.standbys, CheckStore: ks.tiering.CheckPrimaryGone, Memory: memory,
	})}
}

// Links is for the admin API.
func (s linkService) Links() *link.Service { return s.links }

// linkWarnings are about what has happened to a link, such as a write to its source after the promotion.
func (s linkService) linkWarnings() (warnings []admin.Reason) {
	for _, h := range s.links.Health() {
		if h.Warning != nil {
			warnings = append(warnings, admin.Reason{Part: "link/" + h.Link, State: agent.Backoff, Reason: h.Warning.Error()})
		}
	}
	return warnings
}

// standbyWarnings are about standbys that are ahead of this cluster.
func (ks *kafkaService) standbyWarnings() (warnings []admin.Reason) {
	for _, text := range ks.standbys.Warnings() {
		warnings = append(warnings, admin.Reason{Part: "standby", State: agent.Backoff, Reason: text})
	}
	return warnings
}
