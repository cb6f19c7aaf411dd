package broker

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/persistence"
)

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
