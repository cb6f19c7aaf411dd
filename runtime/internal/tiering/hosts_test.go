package tiering

import (
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

func TestHostsSkipOnlyWhatTheStoreHas(t *testing.T) {
	at := place{controller.TopicID{1}, 0}
	stopAt := func(position int64, limit int) catalog.Stop {
		hosts := []partitionlog.HostPosition{{ID: 1, Position: 3, Time: 100}, {ID: 2, Position: position, Time: 200}}
		states := map[catalog.Partition]partition.SavedState{catalog.Partition(at): {Hosts: hosts}}
		return catalog.Stop{SavedStates: catalog.SaveStates(states, limit)}
	}
	s := source{stops: []catalog.Stop{stopAt(8, 2), stopAt(10, 2)}}
	s.Topics = []controller.TopicSpec{{Configs: map[string]string{"remote.storage.enable": "true"}}}
	s.Items = []inventory.Item{{Kind: inventory.Host}}
	restored := func(stored record.Offset) string {
		return fmt.Sprint(s.savedState(&partitionPlan{place: at, tier: storedUpTo(stored), reached: 10}).Hosts, s.MissingState(s.stops, stored == 10) != nil)
	}
	want(t, "all is uploaded", restored(10), "[{1 3 100} {2 10 200}] false")
	want(t, "the last record is not", restored(9), "[] true")
	s.stops = []catalog.Stop{stopAt(10, 1)}
	want(t, "too many hosts", restored(10), "[{2 10 200}] true")
}
