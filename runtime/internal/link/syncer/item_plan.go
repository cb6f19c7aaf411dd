package syncer

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// itemChange sets an item, or deletes it if it has no value.
type itemChange struct {
	key        string
	old, value json.RawMessage
	split      moved.Split // of an ACL that is deleted
}

// ItemPlanner compares three ways. What differs here from the last copy is this cluster's own, and stays.
type ItemPlanner struct {
	*finding.Findings
	link    linkmeta.Link
	local   linkmeta.Items
	copied  map[string]linkmeta.Item
	mirrors map[string]mirror.Topic
	brokers int
	others  otherLinks
}

// Plan returns what to change here, and the link's new records. source has all items of the kinds in complete.
func (p ItemPlanner) Plan(source linkmeta.Items, complete []string) (changes []itemChange, records map[string]linkmeta.Item) {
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
				p.Note("%s is deployed here too, and stays as it is at a failover", key)
			}
		case linkmeta.Deferred(key):
			item.Kept = value
			if value != nil && here != "" && here != item.Sum && !p.link.Reversed && !Merged(kind) {
				p.Note("%s exists here with other values, and is not taken over at a failover", key)
			}
		case here == item.Sum && p.isOperators(key):
			continue
		case here == item.Sum, value == nil && p.others.needed[key]:
		case here == "" || here == p.copied[key].Sum || inventory.OfTopic(kind):
			changes = append(changes, itemChange{key: key, old: p.local[key], value: value})
		case value != nil:
			p.Note("%s exists here with other values, and is left alone", key)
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
func (p ItemPlanner) isOperators(key string) bool {
	return isAccessItem(key) && !p.link.Standby && !p.link.Reversed && p.copied[key].Sum == "" && !p.others.copied[key] && !p.others.deleted
}

// fits reports whether this cluster can take an item now.
func (p ItemPlanner) fits(kind, name string, value json.RawMessage) bool {
	switch {
	case inventory.OfTopic(kind) && (p.mirrors[name].Link != p.link.Name || p.mirrors[name].State != linkapi.Mirroring):
		return false
	case kind == inventory.Scaling:
		var history []controller.Generation
		_ = json.Unmarshal(value, &history) // the controller refuses a malformed one
		return !slices.ContainsFunc(history, func(g controller.Generation) bool { return int(g.Partitions) > p.mirrors[name].Partitions })
	case kind == inventory.BrokerConfig && name == "default.replication.factor":
		if factor, _ := strconv.Atoi(strings.Trim(string(value), `" `)); factor > p.brokers {
			p.Note("broker config %s=%d is not copied: this cluster has %s", name, factor, plural.Count(p.brokers, "broker"))
			return false
		}
	}
	return true
}

// exportedKinds returns the kinds among copied of which e has all items.
func exportedKinds(l linkmeta.Link, e linkmeta.Export, copied map[string]linkmeta.Item) []string {
	kinds := map[string]bool{linkapi.User: true, linkapi.Standby: true, linkapi.Topology: true}
	if e.Secrets.WithheldFrom == "" {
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

// A link deletes an item that is gone at the source only if it has a record of it. So the record
// must exist whenever the copy does, and must not exist for what an operator has made here.

// isAccessItem reports whether key names an ACL or a quota.
func isAccessItem(key string) bool {
	kind, _ := linkmeta.SplitKey(key)
	return kind == linkapi.ACL || kind == linkapi.Quota
}

// otherLinks is what the cluster's other links have to do with a link's ACLs and quotas.
type otherLinks struct {
	copied map[string]bool // by any of them
	needed map[string]bool // by one that still follows another source
	// deleted says that a link or an import is gone with its records, so any item may be a copy.
	deleted bool
}

func findOtherLinks(v *mirror.View, of linkmeta.Link) otherLinks {
	others := otherLinks{copied: map[string]bool{}, needed: map[string]bool{}}
	for _, l := range v.Links {
		follows := l.Cluster != of.Cluster && (l.State == linkapi.Mirroring || l.State == linkapi.Paused)
		for key := range v.Copied()[l.Name] {
			if l.Name != of.Name && isAccessItem(key) {
				others.copied[key] = true
				others.needed[key] = others.needed[key] || follows
			}
		}
	}
	others.deleted = slices.ContainsFunc(v.Deleted(), func(m linkmeta.Mirror) bool { return m.Link == "" })
	for _, m := range v.Mirrors {
		others.deleted = others.deleted || m.Link == ""
	}
	return others
}

// recordsAhead returns what to store before changes are applied, as the node may stop in between: the
// records of new ACLs, quotas, users and standbys, and the notes of ACLs that are split.
func recordsAhead(link string, changes []itemChange, copied map[string]linkmeta.Item) (objects []controller.ObjectChange) {
	for _, c := range changes {
		kind, _ := linkmeta.SplitKey(c.key)
		access := isAccessItem(c.key) || kind == linkapi.User || kind == linkapi.Standby
		if sum := linkmeta.Sum(c.value); access && c.old == nil && sum != copied[c.key].Sum {
			objects = append(objects, linkmeta.Item{Key: c.key, Sum: sum, Pending: true}.Change(link))
		}
		if c.split.Note != "" {
			objects = append(objects, linkmeta.Finding{Text: c.split.Note}.Change(link+"/acl "+linkmeta.Sum([]byte(c.key))))
		}
	}
	return objects
}

// restrictionsFirst puts new denials and withdrawn grants before the other changes, so that nobody
// has for a moment what the source allows neither before nor after them.
func restrictionsFirst(changes []itemChange) (first, then []itemChange) {
	for _, c := range changes {
		if a, ok := moved.ACLOf(c.key); ok && (a.Permission == kmsg.ACLPermissionTypeDeny) == (c.value != nil) {
			first = append(first, c)
		} else {
			then = append(then, c)
		}
	}
	return first, then
}

// noteUnfollowedACLs is for a source without an authorizer, which does not tell whether it has ACLs.
func noteUnfollowedACLs(s *session.Session) {
	for key := range session.CopiedItems(s) {
		if _, isACL := moved.ACLOf(key); isACL {
			s.Note("the source has no authorizer, so the ACLs that were copied from it stay as they are")
			return
		}
	}
}

// Merged reports whether kept items of a kind are combined with this cluster's, rather than written as they are.
func Merged(kind string) bool { return kind == linkmeta.TopologyVersion || kind == linkapi.MirrorKind }
