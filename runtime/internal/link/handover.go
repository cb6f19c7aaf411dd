package link

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/ownership"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// checkSuccessor says why this cluster cannot follow the source of e yet.
func checkSuccessor(e linkmeta.Export, superseded bool) error {
	switch {
	case e.Fence.Set():
		return fmt.Errorf("the source is fenced (%s): %s", e.Fence.Kind, e.Fence.Why)
	case superseded && e.Role == linkmeta.Following:
		return errors.New("the source is still a standby; run sluice link failover there first")
	}
	return nil
}

// handover decides what of an old primary's inventory gives way to the source's. It does no I/O.
type handover struct {
	export     linkmeta.Export
	cluster    string // this one's id
	superseded bool   // see failback
}

// whole reports that what the source lacks was not left out on purpose.
func (h handover) whole() bool { return h.superseded && h.export.Role == linkmeta.WholeSuccessor }

// takes reports whether a writable topic gives way. atSource says that the source has its name.
func (h handover) takes(ours linkmeta.Mirror, atSource bool) bool {
	theirs := h.export.Mirrors[ours.Topic]
	fromHere := theirs.State == linkapi.Promoted && theirs.Origin == h.cluster
	switch role := inventory.RoleOf(ours.Topic); {
	case theirs.State == linkapi.Promoted && theirs.ID == ours.ID:
		return h.superseded || fromHere && theirs.Generation > ours.Generation
	case fromHere: // it was created again here
		return h.superseded
	case role == inventory.Records:
		return false
	default: // each cluster has made its own
		return h.superseded && atSource || h.whole() && role == inventory.Schemas
	}
}

// currentAt is a time, in Unix milliseconds, at which this cluster had all that the source had of a
// topic. The source may have dropped tombstones since.
func (h handover) currentAt(topic string, t forkedTopic) int64 {
	switch {
	case slices.ContainsFunc(t.partitions, func(f fork) bool { return f.end < f.branch }):
		return 1 // an old disk, of unknown age
	case h.superseded:
		return ownership.LastTakeover(h.export.Lineage).Began.UnixMilli()
	}
	return h.export.Mirrors[topic].Created
}

// yield is what makes the source's items win.
type yield struct {
	findings
	// copied has the sums to record as the link's last copy. A sync pass then replaces or deletes
	// the local items that have them.
	copied   map[string]string
	undeploy []string
	remove   []inventory.Item
}

// items compares the local items with the source's, and with what the source had copied from here.
func (h handover) items(local, source linkmeta.Items) yield {
	y := yield{copied: map[string]string{}}
	base := cmp.Or(h.export.Secrets, new(linkmeta.Secrets)).Copied
	for key, value := range local {
		kind, name := linkmeta.SplitKey(key)
		sum := linkmeta.Sum(value)
		onlyHere := source[key] == nil && base[key] == ""
		changedHere := !onlyHere && sum != base[key] && sum != linkmeta.Sum(source[key])
		switch {
		case slices.Contains([]string{linkmeta.TopologyVersion, linkapi.MirrorKind, linkmeta.LinkKind, linkmeta.ItemKind, linkmeta.FindingKind}, kind):
			continue // a history stays, and standDown sees to links
		case inventory.OnlyRises(kind), kind == inventory.OffsetGaps:
			continue
		case !h.superseded && (onlyHere || changedHere && kind != linkapi.Topology):
			continue
		case kind == linkapi.Topology:
			y.undeploy = append(y.undeploy, name)
			y.note("%s is undeployed here", key)
		case changedHere && base[key] == "" && (kind == linkapi.User || kind == inventory.BrokerConfig):
			continue // each cluster has its own, which the sync pass notes
		case onlyHere && (!h.whole() || outlivesHandover(kind, name)):
			y.note("%s is only here, and stays", key)
			continue
		case linkmeta.Deferred(key):
			y.remove = append(y.remove, inventory.Item{Kind: kind, Name: name})
		default:
			y.copied[key] = sum
		}
		if onlyHere {
			y.note("%s was only here, and is removed", key)
		} else if changedHere {
			y.note("%s had a value that was only here, and follows the source", key)
		}
	}
	return y
}

// outlivesHandover reports whether even a whole standby may lack an item for good reason.
func outlivesHandover(kind, name string) bool {
	return kind == inventory.FeatureLevel || inventory.OfTopic(kind) || kind == inventory.BrokerConfig && name == "default.replication.factor"
}
