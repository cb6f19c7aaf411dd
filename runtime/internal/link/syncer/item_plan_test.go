//go:build long

package syncer

import (
	"testing"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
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
		p := ItemPlanner{Findings: new(finding.Findings), link: standbyLink, local: items(c.local), copied: copied, brokers: 1}
		changes, records := p.Plan(items(c.source), []string{linkapi.User})
		wantEqual(t, name, []bool{len(changes) > 0, len(records) > 0}, []bool{c.changed, c.recorded})
	}
}

func TestASourceThatWithholdsItemsDeletesNoHosts(t *testing.T) {
	copied := map[string]linkmeta.Item{"fleet-host a": {}}
	e := linkmeta.Export{Secrets: &linkmeta.Secrets{WithheldFrom: "User:link"}}
	wantEqual(t, "withheld", exportedKinds(standbyLink, e, copied), []string{"standby", "topology", "user"})
	e.Secrets.WithheldFrom = ""
	wantEqual(t, "whole", exportedKinds(standbyLink, e, copied), []string{"fleet-host", "standby", "topology", "user"})
}
