package catalog

import (
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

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
