package catalog

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// upgrade gives the catalog of an earlier release a lineage, and makes items of its groups' configs.
// The directory of such a catalog may also lack a heartbeat and an Origin.
func (c *Catalog) upgrade() {
	if len(c.Lineage) == 0 {
		c.Lineage = lineage.Founded(c.Cluster)
	}
	for i, g := range c.Groups {
		if len(g.Configs) > 0 {
			value, _ := json.Marshal(g.Configs) // strings always encode
			c.Items = append(c.Items, inventory.Item{Kind: inventory.GroupConfig, Name: g.Name, Value: value})
			c.Groups[i].Configs = nil
		}
	}
	slices.SortFunc(c.Items, inventory.Compare)
}

// Unsequenced reports that an earlier release wrote c, so that only its time says how new it is.
func (c *Catalog) Unsequenced() bool { return c.Sequence == 0 }

// unsequenced reports that an earlier release wrote s, without Sequence, Stored and Runs.
func (s Stop) unsequenced() bool { return s.Sequence == 0 }

// checkUnsequenced fails for an unsequenced stop, unless it is later than a heartbeat.
func (s Status) checkUnsequenced(node int32, stop Stop) error {
	if stop.unsequenced() && (s.At == 0 || s.beatsAfter(stop.At)) {
		return fmt.Errorf("node %d has stopped under an earlier release, and may have run again", brokerid.Of(node))
	}
	return nil
}

// sequenceOf is the last sequence that a node knew at its stop. An unsequenced one has passed
// checkUnsequenced, and so knew that of the heartbeat.
func (s Status) sequenceOf(stop Stop) int64 {
	if stop.unsequenced() {
		return s.Sequence
	}
	return stop.Sequence
}
