//go:build long

package syncer

import (
	"maps"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

// fakeTopics are ids by name.
type fakeTopics map[string]controller.TopicID

func (f fakeTopics) Topic(name string) (*controller.Topic, bool) {
	id, ok := f[name]
	return &controller.Topic{Name: name, ID: id}, ok
}

func (fakeTopics) TopicByID(controller.TopicID) (*controller.Topic, bool) { return nil, false }

func (fakeTopics) MirrorOf(controller.TopicID) linkmeta.Mirror { return linkmeta.Mirror{} }

func standbyPlanner() topicPlanner {
	return topicPlanner{Findings: new(finding.Findings), link: standbyLink, local: fakeTopics{"own": {2}}, export: linkmeta.Export{Lineage: lineage.Founded("east")}}
}

func TestAStandbyCreatesSluicesOwnTopicsWhateverItsFilter(t *testing.T) {
	p := standbyPlanner()
	p.link.Topics = []string{"o.*"}
	topics := map[string]cluster.Topic{"orders": {}, "own": {}, "invoices": {}, "_schemas": {}, "sluice.channel.a.c": {}, "sluice.state.a.c": {}}
	var names []string
	for _, m := range p.missing(topics) {
		names = append(names, m.Topic)
	}
	wantEqual(t, "created", names, []string{"_schemas", "orders", "sluice.channel.a.c", "sluice.state.a.c"})
	wantError(t, "problem", p.Err(), "own: a topic of this name exists")
}

func TestOnlyAnOrderedMirrorLosesPartitions(t *testing.T) {
	for name, c := range map[string]struct {
		scale string
		id    byte
		count int
		want  TopicPlan
	}{
		"more":        {"", 1, 4, TopicPlan{grow: []controller.MorePartitions{{Name: "orders", Count: 4}}}},
		"fewer":       {"", 1, 1, TopicPlan{Lost: []string{"orders"}}},
		"scaled down": {"ordered", 1, 1, TopicPlan{shrink: []controller.MorePartitions{{Name: "orders", Count: 1}}}},
		"recreated":   {"ordered", 2, 1, TopicPlan{Lost: []string{"orders"}}},
	} {
		m := mirrorNamed("orders")
		m.Partitions, m.Configs = 2, map[string]string{"scale": c.scale}
		plan, _ := standbyPlanner().partitions([]mirror.Topic{m}, map[string]cluster.Topic{"orders": {Id: controller.TopicID{c.id}, Routes: make([]cluster.Route, c.count)}})
		wantEqual(t, name, plan, c.want)
	}
}

func TestAStandbyTiersWhereItHasATier(t *testing.T) {
	all := map[string]string{"scale": "ordered", "remote.storage.enable": "true"}
	p := standbyPlanner()
	untiered := p.usable("orders", maps.Clone(all))
	wantEqual(t, "without a tier", untiered, map[string]string{"scale": "ordered"})
	wantEqual(t, "changes at a failback from there", ConfigOps(all, untiered), nil)
	p.hasTier = true
	wantEqual(t, "with a tier", p.usable("orders", maps.Clone(all)), all)
	p.link.Standby = false
	wantEqual(t, "a plain link", p.usable("orders", maps.Clone(all)), map[string]string{})
}
