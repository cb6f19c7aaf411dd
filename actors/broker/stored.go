package broker

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// StoredMetadata reads the cluster metadata in a store whose broker is not running.
// The image may include entries that were never committed, and is empty if there is no
// metadata log. clustered reports whether the store has ever been part of a cluster.
func StoredMetadata(store *persistence.Store) (image *controller.Image, clustered bool, err error) {
	if _, clustered, err = store.Get(foundersKey); err == nil {
		image, err = controller.Replay(func(yield func(record.Batch, error) bool) {
			if log := raftLogs(store)[metadataLogName]; log != nil {
				eachBatch(log, yield)
			}
		})
	}
	if err != nil {
		return nil, false, fmt.Errorf("read the stored cluster metadata: %w", err)
	}
	return image, clustered, nil
}

// eachBatch yields the batches of log in order, or the error that ends the reading.
func eachBatch(log *persistence.Log, yield func(record.Batch, error) bool) {
	err := log.Entries(0, func(e persistence.Entry) bool {
		b, err := log.Read(e, nil)
		return yield(b, err) && err == nil
	})
	if err != nil {
		yield(nil, err)
	}
}

// storedMetadataLog is zero if store has none that can be read, which the start of that log reports.
func storedMetadataLog(store *persistence.Store, self int32) (has replica.Stored) {
	if log := raftLogs(store)[metadataLogName]; log != nil {
		has, _ = replica.Inspect(log, uint64(self))
	}
	return has
}

// Inventory is what a cluster member's store knows of the cluster, and has of it. The
// inventories of all backups tell before a restore which partitions would be missing.
type Inventory struct {
	Cluster string `json:"cluster"`
	Epoch   int64  `json:"epoch"` // of the metadata
	// Nodes are the names of the members by their store id.
	Nodes      map[string]string `json:"nodes"`
	Partitions []Placed          `json:"partitions"`
	// Complete are the logs of which the store has a voter's copy.
	Complete []string `json:"complete"`
}

// Placed is a partition and the names of its nodes.
type Placed struct {
	Name     string   `json:"partition"`
	Log      string   `json:"log"`
	Replicas []string `json:"replicas"`
}

// TakeInventory returns nil for a store that is not a registered member of a cluster.
func TakeInventory(store *persistence.Store) (*Inventory, error) {
	image, clustered, err := StoredMetadata(store)
	if err != nil || !clustered {
		return nil, err
	}
	inv := &Inventory{Cluster: image.ClusterID, Epoch: int64(image.Epoch), Nodes: map[string]string{}}
	names, self := map[int32]string{}, int32(0)
	for _, member := range image.Brokers {
		names[member.Node] = cmp.Or(member.Name, brokerid.Text(member.Node))
		if member.State != controller.Gone {
			inv.Nodes[member.Store] = names[member.Node]
		}
		if member.Store == store.ID() {
			self = member.Node
		}
	}
	if self == 0 {
		return nil, nil
	}
	for _, t := range image.Topics() {
		for n := range t.Partitions {
			p := Placed{Name: t.Name + "-" + strconv.Itoa(n), Log: place{t.ID, int32(n)}.logName()}
			for _, node := range t.Partitions[n].Nodes() {
				p.Replicas = append(p.Replicas, names[node])
			}
			inv.Partitions = append(inv.Partitions, p)
		}
	}
	for _, log := range store.RaftLogs() {
		has, err := replica.Inspect(log, uint64(self))
		if err != nil {
			return nil, err
		}
		if has.Complete {
			inv.Complete = append(inv.Complete, log.Name())
		}
	}
	slices.Sort(inv.Complete)
	return inv, nil
}

// RestoreGaps returns, by the names of their logs, how many offsets the partitions of users' topics
// skip in a store that is being restored. It returns none if the metadata cannot be read.
func RestoreGaps(store *persistence.Store, gap lineage.Gap) map[string]int64 {
	image, _, err := StoredMetadata(store)
	if err != nil {
		return nil
	}
	return storedGaps(store, image, gap)
}

func storedGaps(store *persistence.Store, image *controller.Image, gap lineage.Gap) map[string]int64 {
	logs, gaps := raftLogs(store), map[string]int64{}
	for _, t := range image.Topics() {
		if inventory.RoleOf(t.Name) != inventory.Records {
			continue
		}
		for index := range t.Partitions {
			if log := logs[partition.LogName(t.ID, int32(index))]; log != nil {
				leading := max(image.FirstOffset(t.ID, int32(index))-log.Next(), 0)
				gaps[log.Name()] = int64(leading) + gap.Offsets(partition.StoredPeak(log))
			}
		}
	}
	return gaps
}

// restoredFloors returns the growth floors that go with the gaps of a restored store.
func restoredFloors(store *persistence.Store, image *controller.Image) (map[controller.TopicID][]inventory.Item, error) {
	gap, err := readGapMark(store)
	if err != nil {
		return nil, err
	}
	gaps, floors := storedGaps(store, image, gap), map[controller.TopicID][]inventory.Item{}
	for _, t := range image.Topics() {
		widest := gap.Offsets(1) // the nodes with replicas raise it further
		for index := range t.Partitions {
			widest = max(widest, gaps[partition.LogName(t.ID, int32(index))])
		}
		floors[t.ID] = image.RaisedGrowthFloor(t.ID, widest)
	}
	return floors, nil
}

var gapKey = persistence.NodeKey("gap")

// GapMark records in a store that is being restored how its gaps are sized.
func GapMark(gap lineage.Gap) persistence.KV {
	value, _ := json.Marshal(gap) // numbers
	return persistence.KV{Key: gapKey, Value: value}
}

func readGapMark(store *persistence.Store) (gap lineage.Gap, err error) {
	value, found, err := store.Get(gapKey)
	if found {
		err = json.Unmarshal(value, &gap)
	}
	return gap, err
}

// HasChosenGap reports whether the operator has chosen the gaps of the store's last restore.
func HasChosenGap(store *persistence.Store) bool {
	gap, err := readGapMark(store)
	return err != nil || gap.Fixed != nil
}
