//go:build long

package cutover

import (
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

func TestATakeoverWritesWhatWasKeptInTheInventorysOrder(t *testing.T) {
	deployed, undeployed := controller.Deployment{Name: "a", Version: 9, Text: "x"}, controller.Deployment{Name: "a", Version: 10}
	_, copied := syncer.ItemPlanner{}.Plan(linkmeta.Items{
		"topology a":           linkmeta.JSON(controller.Deployment{Name: "a", Text: "x"}),
		"topology-version a 9": linkmeta.JSON(deployed), "topology-version a 10": linkmeta.JSON(undeployed),
		"fleet-host h": []byte("1"), "link up": []byte("1"), "link-item up/1": []byte("1"), "transactional-id t": linkmeta.Present,
	}, nil)
	history := []controller.Deployment{deployed, undeployed, {Name: "a", Text: "x", By: "link main"}}
	wantEqual(t, "takeover", PlanTakeover(standbyLink, copied, linkmeta.Items{"link up": []byte("2")}), takeover{
		items:            []inventory.Item{{Kind: "fleet-host", Name: "h", Value: []byte("1")}, {Kind: inventory.Topology, Name: "a", Value: linkmeta.JSON(history)}},
		transactionalIDs: []string{"t"},
		Conflicts:        []string{"link up"},
	})
}
