//go:build long

package link

import (
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

func TestItemsAreComparedThreeWays(t *testing.T) {
	for name, c := range map[string]struct {
		key, source, copied, local string
		changed, recorded          bool
	}{
		"new":                         {"user a", "1", "", "", true, true},
		"unchanged":                   {"user a", "1", "1", "1", false, false},
		"changed at the source":       {"user a", "2", "1", "1", true, true},
		"changed here":                {"user a", "2", "1", "3", false, false},
		"deleted at the source":       {"user a", "", "1", "1", true, true},
		"of a kind that was not read": {"quota a", "", "1", "1", false, false},
		"a host":                      {"fleet-host a", "1", "", "", false, true},
		"an embedder's":               {"widget a", "1", "", "", true, true},
		"more replicas than brokers":  {"broker default.replication.factor", `"3"`, "", "", false, false},
		"the history of no mirror":    {"scaling own", "[]", "", "", false, false},
	} {
		items := func(value string) linkmeta.Items {
			if value == "" {
				return nil
			}
			return linkmeta.Items{c.key: []byte(value)}
		}
		copied := map[string]linkmeta.Item{c.key: {Sum: linkmeta.Sum([]byte(c.copied))}}
		p := itemPlanner{findings: new(findings), link: standbyLink, local: items(c.local), copied: copied, brokers: 1}
		changes, records := p.plan(items(c.source), []string{linkapi.User})
		wantEqual(t, name, []bool{len(changes) > 0, len(records) > 0}, []bool{c.changed, c.recorded})
	}
}

func TestASourceOfAnEarlierReleaseDeletesNoHosts(t *testing.T) {
	copied := map[string]linkmeta.Item{"fleet-host a": {}}
	e := linkmeta.Export{Secrets: new(linkmeta.Secrets)}
	wantEqual(t, "earlier", exportedKinds(standbyLink, e, copied), []string{"standby", "topology", "user"})
	e.Lineage = lineage.Founded("east")
	wantEqual(t, "current", exportedKinds(standbyLink, e, copied), []string{"fleet-host", "standby", "topology", "user"})
}

func TestATakeoverWritesWhatWasKeptInTheInventorysOrder(t *testing.T) {
	deployed, undeployed := controller.Deployment{Name: "a", Version: 9, Text: "x"}, controller.Deployment{Name: "a", Version: 10}
	_, copied := itemPlanner{}.plan(linkmeta.Items{
		"topology a":           linkmeta.JSON(controller.Deployment{Name: "a", Text: "x"}),
		"topology-version a 9": linkmeta.JSON(deployed), "topology-version a 10": linkmeta.JSON(undeployed),
		"fleet-host h": []byte("1"), "link up": []byte("1"), "link-item up/1": []byte("1"), "transactional-id t": linkmeta.Present,
	}, nil)
	history := []controller.Deployment{deployed, undeployed, {Name: "a", Text: "x", By: "link main"}}
	wantEqual(t, "takeover", planTakeover(standbyLink, copied, linkmeta.Items{"link up": []byte("2")}), takeover{
		items:            []inventory.Item{{Kind: "fleet-host", Name: "h", Value: []byte("1")}, {Kind: inventory.Topology, Name: "a", Value: linkmeta.JSON(history)}},
		transactionalIDs: []string{"t"},
		conflicts:        []string{"link up"},
	})
}
