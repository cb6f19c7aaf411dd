// Package catalog is what a cluster keeps in the tier beside its records: the catalog, from which
// it can be restored, and small files by which its copies know of each other.
// persistence/FORMAT.md describes them.
package catalog

import (
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

// Catalog is what a restore needs besides the partitions' manifests. Its metadata is written
// as soon as it changes; Groups are those of Point, which is older.
type Catalog struct {
	Cluster      string          `json:"cluster"`
	Lineage      lineage.Lineage `json:"lineage,omitempty"`
	Incarnations []Incarnation   `json:"incarnations"`
	// Sequence is in the cluster's metadata before it is here, so metadata with a lower one is an
	// old copy. See also Unsequenced.
	Sequence int64   `json:"sequence,omitempty"`
	Nodes    []int32 `json:"nodes,omitempty"`
	// Backup says that Items is the whole inventory, and that every topic is uploaded.
	Backup   bool                      `json:"backup,omitempty"`
	Items    []inventory.Item          `json:"items,omitempty"`
	Defaults map[string]string         `json:"defaults,omitempty"` // the topic configs that the brokers supply
	Topics   []controller.TopicSpec    `json:"topics"`
	Deleted  []controller.DeletedTopic `json:"deleted,omitempty"`
	Groups   []Group                   `json:"groups,omitempty"`
	Point    Point                     `json:"point,omitzero"`
	// Grace is the cluster's --tier-backup-grace.
	Grace time.Duration `json:"grace,omitempty"`
	// DeletedGroups are the groups' offsets in the Deleted topics.
	DeletedGroups map[controller.TopicID][]Group `json:"deletedGroups,omitempty"`
	// Unused describes records in earlier incarnations that the cluster lacks.
	Unused []string `json:"unused,omitempty"`
	// HighWatermarks, by topic, tell a restore what the store lacks.
	HighWatermarks map[string][]record.Offset `json:"highWatermarks,omitempty"`
}

// Incarnation is a directory of the store that a cluster reads.
type Incarnation struct {
	ID    tierstore.IncarnationID `json:"id"`
	Since int64                   `json:"since"` // µs
	// Key encrypts its files. The metadata and the catalog that hold it are encrypted by each node.
	Key   []byte `json:"key,omitempty"`
	Owned bool   `json:"owned,omitempty"`
}

// Group is a group's progress. Configs is empty once a catalog is decoded: see Catalog.upgrade.
type Group struct {
	coordinated.Group
	Configs map[string]string `json:"configs,omitempty"`
}

// Point is a restore point: the store has all that was acknowledged before At, and all that was
// written before the catalog's group offsets were committed.
type Point struct {
	At time.Time `json:"at"`
	// Sequence is that of the first catalog that had it.
	Sequence int64 `json:"sequence"`
	// Topics has the offsets of each partition then. The store keeps them until the next point.
	Topics           map[controller.TopicID][]Range `json:"topics"`
	TransactionalIDs []string                       `json:"transactionalIds,omitempty"`
	// Outcomes has a txnimport.Import for each of TransactionalIDs, if a stopping node made the point.
	Outcomes []byte `json:"outcomes,omitempty"`
	// Offline are the partitions of which none of this holds. They have their Range, groups and
	// transactional ids from the point before.
	Offline []Offline `json:"offline,omitempty"`
}

// Offline is a partition that had no leader when a point was made.
type Offline struct {
	Topic controller.TopicID `json:"topic"`
	Index int32              `json:"partition"`
	Name  string             `json:"name"` // TOPIC-INDEX
	// Since is the time of the last point that had it; zero if none did.
	Since time.Time `json:"since,omitzero"`
}

// TopicName is the name that its topic had.
func (o Offline) TopicName() string { return o.Name[:max(strings.LastIndexByte(o.Name, '-'), 0)] }

// Lacks reports whether a partition of a topic is Offline.
func (p Point) Lacks(topic string) bool {
	return slices.ContainsFunc(p.Offline, func(o Offline) bool { return o.TopicName() == topic })
}

// FindOffline returns the entry of a partition, if it is Offline.
func (p Point) FindOffline(topic controller.TopicID, index int32) (Offline, bool) {
	if at := slices.IndexFunc(p.Offline, func(o Offline) bool { return o.Index == index && o.Topic == topic }); at >= 0 {
		return p.Offline[at], true
	}
	return Offline{}, false
}

// Range is the offsets of a partition from Start up to End.
type Range struct {
	Start record.Offset `json:"start,omitempty"`
	End   record.Offset `json:"end,omitempty"`
	Epoch int32         `json:"epoch,omitempty"` // of its leader
	Peak  lineage.Peak  `json:"peak,omitempty"`
}

// Range returns that of a partition, if the point has it.
func (p Point) Range(topic controller.TopicID, index int32) (r Range, ok bool) {
	if list := p.Topics[topic]; int(index) < len(list) {
		return list[index], true
	}
	return r, false
}

// IDsOf returns the ids of list, in its order.
func IDsOf(list []Incarnation) (ids []tierstore.IncarnationID) {
	for _, in := range list {
		ids = append(ids, in.ID)
	}
	return ids
}

// Carried filters items. Without a backup, the store gets only what its topics and groups need.
func Carried(items []inventory.Item, backup bool) []inventory.Item {
	return slices.DeleteFunc(items, func(i inventory.Item) bool {
		return !backup && !inventory.OfTopic(i.Kind) && i.Kind != inventory.GroupConfig
	})
}

// DescribeOffline names the partitions that a point lacks; "" if there are none.
func DescribeOffline(list []Offline) string {
	var names []string
	for _, o := range list {
		names = append(names, o.Name)
	}
	return plural.Some(names, 5)
}

// GroupsOf returns the groups' offsets in a topic, as of the last restore point that had the topic.
func (c *Catalog) GroupsOf(t controller.TopicSpec) (groups []Group) {
	if c.Point.Topics[t.ID] == nil {
		return c.DeletedGroups[t.ID]
	}
	for _, g := range c.Groups {
		g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o coordinated.Offset) bool { return o.Topic != t.Name })
		if len(g.Offsets) > 0 {
			groups = append(groups, g)
		}
	}
	return groups
}

// KeepDeletedGroups sets DeletedGroups from the catalog that c replaces.
func (c *Catalog) KeepDeletedGroups(last *Catalog) {
	kept := map[controller.TopicID][]Group{}
	for _, d := range c.Deleted {
		if groups := last.GroupsOf(d.TopicSpec); groups != nil {
			kept[d.ID] = groups
		}
	}
	if len(kept) > 0 {
		c.DeletedGroups = kept
	}
}
