package controller

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestEveryMetadataRecordIsInTheInventory(t *testing.T) {
	for i := range reflect.TypeFor[change]().NumField() {
		var c change
		field := reflect.ValueOf(&c).Elem().Field(i)
		if field.Kind() == reflect.Map {
			field.Set(reflect.MakeMap(field.Type()))
		} else {
			field.Set(reflect.New(field.Type().Elem()))
		}
		// Package inventory tests the kinds of configs and objects.
		if _, declared := inventory.KindOf(c.kind()); !declared && c.Configs == nil && c.Object == nil {
			t.Errorf("change.%s has no kind in the inventory", reflect.TypeFor[change]().Field(i).Name)
		}
	}
	for name := range internal {
		if inventory.RoleOf(name) != inventory.Internal {
			t.Errorf("the internal topic %s is not in the inventory", name)
		}
	}
}

func machineWith(changes ...change) *machine {
	m := newMachine(Settings{}, emptyImage())
	m.stage(change{Cluster: &clusterMade{ID: "c"}})
	m.stage(change{Topic: &topicMade{Name: "orders", ID: TopicID{1}, Replicas: [][]int32{{1}, {1}}}})
	for _, c := range changes {
		m.stage(c)
	}
	return m
}

func TestItemsSurviveACopyAndCanBeDeleted(t *testing.T) {
	values := map[string]string{"a": "b"}
	items := machineWith(
		change{Features: map[string]int16{"share.version": 1}},
		change{Configs: &configsSet{Resource{BrokerResource, ""}, values}},
		change{Configs: &configsSet{Resource{BrokerResource, "1"}, values}},
		change{Configs: &configsSet{Resource{GroupResource, "g"}, values}},
		change{Configs: &configsSet{Resource{pauseResource, "t/a/0"}, values}},
		change{Configs: &configsSet{drainOf(1), values}},
		change{Quota: &Quota{[]QuotaEntity{{Type: "user", Default: true}}, map[string]float64{"producer_byte_rate": 5}}},
		userChange("ann", values), userChange("", values), aclChange(ACL{Name: "orders"}.key(), true),
		change{Scaling: &scalingSet{TopicID{1}, []Generation{{Partitions: 1, Seals: []record.Offset{9}}, {Partitions: 2}}}},
		change{Deployment: &Deployment{Name: "t", Text: "one"}}, change{Deployment: &Deployment{Name: "t", Text: "two", At: 5}},
		change{Sink: &sinkScaled{SinkID{"a", "s"}, 3}},
		change{Object: &Object{Kind: "fleet-host", Name: "web", Value: json.RawMessage("{}")}},
		change{Object: &Object{Kind: TierKind, Name: "cluster", Value: json.RawMessage("{}")}},
	).now().Items()
	copied := machineWith()
	results := copied.putItems(PutItems{Items: items, Version: 1}, Input{})
	if got := copied.now().Items(); len(items) != 12 || !reflect.DeepEqual(got, items) {
		t.Fatalf("the copy of\n%s\nhas\n%s\n%v", items, got, results)
	}
	_, deletions := inventory.Diff(items, nil)
	copied.putItems(PutItems{Items: deletions, Version: 2}, Input{})
	if left := copied.now().Items(); len(left) != 1 || len(copied.now().Deployments()) > 0 {
		t.Errorf("%s are left; want only the history of an undeployed topology", left)
	}
}

func TestAGenerationNumbersNothingTwice(t *testing.T) {
	m, in := machineWith(change{Deployment: &Deployment{Name: "t", Text: "one"}}), Input{Now: 1e12}
	for range 2 { // as after a lost answer
		m.alterLineage(AlterLineage{Begin: &NewGeneration{ID: "g", Cause: lineage.Restore, Branch: time.UnixMilli(in.Now - 60e3)}}, in)
	}
	d, err := m.deployment(DeployTopology{Deployment: Deployment{Name: "t", Text: "two"}}, in)
	if id := m.allocateProducers(AllocateProducers{})[0].First; err != nil || d.Version != 161 || id != 1e15 || len(m.now().Lineage()) != 2 {
		t.Errorf("got %+v, %v, producer id %d, in %v", d, err, id, m.now().Lineage())
	}
}

func TestACopyNeverLowersTheEndsOfRemovedPartitions(t *testing.T) {
	m := machineWith(change{Object: &Object{Kind: inventory.RemovedEnds, Name: "orders", Value: json.RawMessage("[0,0,1]")}}) // of an earlier release
	for _, ends := range []string{"[0,0,7,2]", "[0,0,3,5,0,0]", ""} {
		if err := m.putItem(inventory.Item{Kind: inventory.RemovedEnds, Name: "orders", Value: json.RawMessage(ends)}, 1, Input{}); err != nil {
			t.Fatal(err)
		}
	}
	if got := m.now().Items(); len(got) != 1 || string(got[0].Value) != "[0,0,7,5]" {
		t.Errorf("got the items %s, want only the ends [0,0,7,5]", got)
	}
}
