package linkmeta

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
)

// The kinds of items that only links have.
const (
	// TopologyVersion is one deployment of a history, all of which may not fit into an object.
	TopologyVersion = "topology-version"
	TransactionalID = "transactional-id"
)

// Key returns the key of an item.
func Key(kind, name string) string { return kind + " " + name }

// SplitKey is the inverse of Key.
func SplitKey(key string) (kind, name string) {
	kind, name, _ = strings.Cut(key, " ")
	return kind, name
}

// Deferred reports whether a standby only keeps an item until it takes over.
func Deferred(key string) bool {
	name, _ := SplitKey(key)
	kind, _ := inventory.KindOf(name)
	return kind.Scope == inventory.AtFailover || name == TopologyVersion || name == TransactionalID
}

// LocalItems returns all that a link could have copied into a cluster.
func LocalItems(image *controller.Image) Items {
	items := inventoryItems(image)
	maps.Copy(items, AccessItems(image.ACLs().All(), image.Quotas()))
	maps.Copy(items, SecretItems(image))
	return items
}

// inventoryItems returns a standby's part of the inventory. It leaves to AccessItems and SecretItems
// the kinds whose form is shared with Kafka and its files.
func inventoryItems(image *controller.Image) Items {
	items := Items{}
	for _, item := range image.Items() {
		switch item.Kind {
		case inventory.ACL, inventory.Quota, inventory.User, StandbyKind:
		case inventory.GrowthFloor: // see Export.GrowthFloors
		case inventory.BrokerConfig: // one by one, as a standby may have some of its own
			for name, value := range image.Configs(controller.Resource{Kind: controller.BrokerResource}) {
				items[Key(item.Kind, name)] = JSON(value)
			}
		case inventory.Topology:
			for _, d := range image.History(item.Name) {
				items[Key(TopologyVersion, fmt.Sprint(d.Name, " ", d.Version))] = JSON(d)
			}
		default:
			if kind, _ := inventory.KindOf(item.Kind); kind.Scope != inventory.RestoreOnly {
				items[Key(item.Kind, item.Name)] = item.Value
			}
		}
	}
	return items
}

// items is inventoryItems with only those links that the standby can go on with.
func (s Standby) items(image *controller.Image) Items {
	carried, copying := map[string]bool{}, map[string]bool{}
	for _, o := range image.Objects(LinkKind) {
		l := Decode[Link](o)
		carried[o.Name] = o.Name != s.Link && l.Cluster != s.Cluster
		copying[o.Name] = carried[o.Name] && (l.State == linkapi.Mirroring || l.State == linkapi.Paused)
	}
	items := inventoryItems(image)
	maps.DeleteFunc(items, func(key string, value json.RawMessage) bool {
		switch kind, name := SplitKey(key); kind {
		case LinkKind:
			return !carried[name]
		case ItemKind, FindingKind:
			link, _, _ := strings.Cut(name, "/")
			return !copying[link]
		case linkapi.MirrorKind:
			m := Decode[Mirror](controller.Object{Value: value})
			return !copying[m.Link] || m.State != linkapi.Mirroring
		}
		return false
	})
	return items
}
