package link

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
)

// itemChange sets an item, or deletes it if it has no value.
type itemChange struct {
	key        string
	old, value json.RawMessage
	split      moved.Split // of an ACL that is deleted
}

// itemPlanner compares three ways. What differs here from the last copy is this cluster's own, and stays.
type itemPlanner struct {
	*findings
	link    linkmeta.Link
	local   linkmeta.Items
	copied  map[string]linkmeta.Item
	mirrors map[string]mirror
	brokers int
	others  otherLinks
}

// plan returns what to change here, and the link's new records. source has all items of the kinds in complete.
func (p itemPlanner) plan(source linkmeta.Items, complete []string) (changes []itemChange, records map[string]linkmeta.Item) {
	items := maps.Collect(maps.All(source))
	for key := range p.copied {
		if kind, _ := linkmeta.SplitKey(key); items[key] == nil && slices.Contains(complete, kind) {
			items[key] = nil
		}
	}
	records = map[string]linkmeta.Item{}
	for key, value := range items {
		item := linkmeta.Item{Key: key, Sum: linkmeta.Sum(value)}
		here := linkmeta.Sum(p.local[key])
		switch kind, name := linkmeta.SplitKey(key); {
		case !p.fits(kind, name, value):
			continue
		case kind == linkapi.Topology:
			item.Value = value
			if here != "" && value != nil {
				p.note("%s is deployed here too, and stays as it is at a failover", key)
			}
		case linkmeta.Deferred(key):
			item.Kept = value
			if value != nil && here != "" && here != item.Sum && !p.link.Reversed && !merged(kind) {
				p.note("%s exists here with other values, and is not taken over at a failover", key)
			}
		case here == item.Sum && p.isOperators(key):
			continue
		case here == item.Sum, value == nil && p.others.needed[key]:
		case here == "" || here == p.copied[key].Sum || inventory.OfTopic(kind):
			changes = append(changes, itemChange{key: key, old: p.local[key], value: value})
		case value != nil:
			p.note("%s exists here with other values, and is left alone", key)
			continue
		}
		if was := p.copied[key]; item.Sum != was.Sum || was.Pending || item.Kept != nil && was.Kept == nil {
			records[key] = item
		}
	}
	return changes, records
}

// isOperators holds for an ACL or quota that is here although no link has copied it. Without a record it
// outlives its twin at the source. A standby follows its primary in all that they have in common.
func (p itemPlanner) isOperators(key string) bool {
	return isAccessItem(key) && !p.link.Standby && !p.link.Reversed && p.copied[key].Sum == "" && !p.others.copied[key] && !p.others.deleted
}

// fits reports whether this cluster can take an item now.
func (p itemPlanner) fits(kind, name string, value json.RawMessage) bool {
	switch {
	case inventory.OfTopic(kind) && (p.mirrors[name].Link != p.link.Name || p.mirrors[name].State != linkapi.Mirroring):
		return false
	case kind == inventory.Scaling:
		var history []controller.Generation
		_ = json.Unmarshal(value, &history) // the controller refuses a malformed one
		return !slices.ContainsFunc(history, func(g controller.Generation) bool { return int(g.Partitions) > p.mirrors[name].partitions })
	case kind == inventory.BrokerConfig && name == "default.replication.factor":
		if factor, _ := strconv.Atoi(strings.Trim(string(value), `" `)); factor > p.brokers {
			p.note("broker config %s=%d is not copied: this cluster has %s", name, factor, plural.Count(p.brokers, "broker"))
			return false
		}
	}
	return true
}

// exportedKinds returns the kinds among copied of which e has all items.
func exportedKinds(l linkmeta.Link, e linkmeta.Export, copied map[string]linkmeta.Item) []string {
	kinds := map[string]bool{linkapi.User: true, linkapi.Standby: true, linkapi.Topology: true}
	if len(e.Lineage) > 0 && e.Secrets.WithheldFrom == "" { // during an upgrade, only some nodes export the inventory
		for key := range copied {
			kind, _ := linkmeta.SplitKey(key)
			kinds[kind] = true
		}
	}
	others := []string{linkapi.ACL, linkapi.Quota, linkmeta.TransactionalID, copiedOffsets}
	if l.KeepTopologies {
		others = append(others, linkapi.Topology, inventory.SinkScale, inventory.Pause)
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(kinds)), func(kind string) bool { return slices.Contains(others, kind) })
}
