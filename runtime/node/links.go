package node

import (
	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/link"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
)

// newLinks returns what mirrors the topics of other clusters.
func newLinks(ks *kafkaService) *link.Service {
	memory := linkmem.New(ks.memory.Links())
	memory.MakeRoom = ks.memory.MakeRoomForLinks
	return link.New(link.Env{
		Broker: ks.cluster.Broker, Clients: ks.LocalClients(), Peers: ks.Peers, Store: ks.env.store, Tree: ks.env.tree, Log: ks.env.Log,
		Standbys: ks.standbys, CheckStore: ks.Tiering.CheckPrimaryGone, Memory: memory,
	})
}

// linkWarnings are about what has happened to a link, such as a write to its source after the promotion.
func linkWarnings(links *link.Service) (warnings []admin.Reason) {
	for _, h := range links.Health() {
		if h.Warning != nil {
			warnings = append(warnings, admin.Reason{Part: "link/" + h.Link, State: agent.Backoff, Reason: h.Warning.Error()})
		}
	}
	return warnings
}
