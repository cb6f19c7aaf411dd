// Package linkmeta is what links keep in the cluster metadata, and what a cluster tells the links
// of other clusters. persistence/FORMAT.md describes the objects.
package linkmeta

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// The kinds of objects, besides linkapi.MirrorKind.
const (
	LinkKind    = "link"
	ItemKind    = "link-item"
	FindingKind = "link-finding"
	StandbyKind = "link-standby"
	// CopyBackKind is that of the checkpoints of the package copyback.
	CopyBackKind = "link-copy-back"
)

// Link is a stored link. One without From is an import from files.
type Link struct {
	Name    string `json:"-"`
	Version int64  `json:"-"`
	linkapi.LinkSettings
	Config  map[string]string `json:"config,omitempty"`
	Cluster string            `json:"cluster"` // the id that the source tells clients
	State   linkapi.State     `json:"state"`
	// Failover says that the link was stopped without its source.
	Failover bool `json:"failover,omitempty"`
	Reversed bool `json:"reversed,omitempty"`
	// OffsetGap is what the operator has chosen for the last failover, or nil.
	OffsetGap *int64 `json:"offsetGap,omitempty"`
	// KeepTopologies is set while a promotion waits for them to be undeployed at the source.
	KeepTopologies bool `json:"keepTopologies,omitempty"`
	// Generation is the id of the generation that a standby's last cut-over begins.
	Generation string `json:"generation,omitempty"`
}

// Change writes l, unless it has changed since it was read.
func (l Link) Change() controller.ObjectChange {
	return controller.ObjectChange{Kind: LinkKind, Name: l.Name, Value: JSON(l), IfVersion: l.Version}
}

// Mirror ties a topic to a link. It outlives both: a reverse needs it, and it shows that the
// topic's id has been used here.
type Mirror struct {
	ID      controller.TopicID `json:"id"`
	Version int64              `json:"-"`
	linkapi.MirrorPolicy
	Link  string `json:"link,omitempty"`
	Topic string `json:"topic"`
	// Created is when the copy began, in Unix milliseconds, and Starts are the source's log starts then.
	Created int64   `json:"created,omitempty"`
	Starts  []int64 `json:"starts,omitempty"`
	topiccopy.Origins
	// Shifts are by partition, as the last rollback has left them.
	Shifts []topiccopy.Shift `json:"shifts,omitempty"`
	// OwnID says that the source had no topic ids.
	OwnID bool `json:"ownId,omitempty"`
	// Origin is the cluster id of a source that is a sluice.
	Origin string `json:"origin,omitempty"`
	// Generation counts the topic's promotions, in whichever cluster.
	Generation int               `json:"generation,omitempty"`
	Configs    map[string]string `json:"configs,omitempty"` // as last copied
	Failover   bool              `json:"failover,omitempty"`
	// CopyBack says that the source is kept up to date while the topic is promoted.
	CopyBack bool `json:"copyBack,omitempty"`
	// RolledBack says that the source has all of this frozen topic, and serves its clients again.
	// A standby copies it, and keeps the topic read-only when it takes over.
	RolledBack bool `json:"rolledBack,omitempty"`
	// WasCompacted says that compaction was switched on here at some time since the promotion.
	WasCompacted bool `json:"wasCompacted,omitempty"`
	// ShrunkTo, which the controller sets, is the lowest partition count that a shrink has left since
	// the promotion. Ends do not describe the partitions that were added after that.
	ShrunkTo int32 `json:"shrunkTo,omitempty"`
	// PromotedBy, on a standby's topic, names the link that has moved the topic into a primary.
	PromotedBy string `json:"promotedBy,omitempty"`
	// TierConfigs are those of a topic that a reverse has deleted, for its next copy.
	TierConfigs map[string]string `json:"tierConfigs,omitempty"`
	// Suspect, only in an Export, says that the copy may have missed deletions.
	Suspect bool `json:"suspect,omitempty"`
	// Ends and Stable are each partition's high watermark and last stable offset when the copy stopped.
	Ends   []int64 `json:"ends,omitempty"`
	Stable []int64 `json:"stable,omitempty"`
	// Anchors are the last records before Stable.
	Anchors []topiccopy.Anchor `json:"anchors,omitempty"`
	// Gap is how many offsets a failover skips, and Next where each partition continues after them.
	Gap  int64   `json:"gap,omitempty"`
	Next []int64 `json:"next,omitempty"`
	// Sized, if set, gives each partition a gap of its own in place of Gap.
	Sized *lineage.Gap `json:"sized,omitempty"`
}

// Change writes m, unless it has changed since it was read.
func (m Mirror) Change() controller.ObjectChange {
	return controller.ObjectChange{Kind: linkapi.MirrorKind, Name: m.ID.String(), Value: JSON(m), IfVersion: m.Version}
}

// Item records what a link has copied last, which tells a change at the source from one made here.
type Item struct {
	Key string `json:"key"`
	Sum string `json:"sum"`
	// Value is set for a topology, which is deployed only at the promotion.
	Value json.RawMessage `json:"value,omitempty"`
	// Kept is the value of any other Deferred item.
	Kept json.RawMessage `json:"kept,omitempty"`
	// Pending is set from before a new item is written here until that has succeeded.
	Pending bool `json:"pending,omitempty"`
}

// Change writes the item for a link, or deletes it if it has no Sum.
func (i Item) Change(link string) controller.ObjectChange {
	c := controller.ObjectChange{Kind: ItemKind, Name: link + "/" + Sum([]byte(i.Key))}
	if i.Sum != "" {
		c.Value = JSON(i)
	}
	return c
}

// Finding is something that a link must keep telling: while the mirror of Topic is the one that
// was Created then, or while Topology is not deployed. One with neither holds as long as its link.
type Finding struct {
	Topic    string `json:"topic,omitempty"`
	Created  int64  `json:"created,omitempty"`
	Topology string `json:"topology,omitempty"`
	Text     string `json:"text"`
	Problem  bool   `json:"problem,omitempty"` // else it is a note
}

// Change writes the finding.
func (f Finding) Change(name string) controller.ObjectChange {
	return controller.ObjectChange{Kind: FindingKind, Name: name, Value: JSON(f)}
}

// JSON encodes a value that is known to be encodable.
func JSON(v any) json.RawMessage {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}

// Sum is a hash of value, or "" if it is empty.
func Sum(value []byte) string {
	if len(value) == 0 {
		return ""
	}
	sum := sha256.Sum256(value)
	return hex.EncodeToString(sum[:16])
}

// Decode reads an object that this package has written.
func Decode[T any](o controller.Object) (v T) {
	if err := json.Unmarshal(o.Value, &v); err != nil {
		panic(fmt.Errorf("%s %s: %w", o.Kind, o.Name, err))
	}
	return v
}

// FindLink returns a link; one that does not exist can be written only as a new one.
func FindLink(image *controller.Image, name string) (l Link, ok bool) {
	o, ok := image.Object(LinkKind, name)
	if !ok {
		return Link{Name: name, Version: controller.ObjectAbsent}, false
	}
	l = Decode[Link](o)
	l.Name, l.Version = name, o.Version
	return l, true
}

// FindMirror is FindLink for a mirror.
func FindMirror(image *controller.Image, id controller.TopicID) (m Mirror, ok bool) {
	o, ok := image.Object(linkapi.MirrorKind, id.String())
	if !ok {
		return Mirror{ID: id, Version: controller.ObjectAbsent}, false
	}
	m = Decode[Mirror](o)
	m.Version = o.Version
	return m, true
}

// Owned returns a link's objects of a kind.
func Owned(image *controller.Image, kind controller.ObjectKind, link string) (list []controller.Object) {
	for _, o := range image.Objects(kind) {
		if strings.HasPrefix(o.Name, link+"/") {
			list = append(list, o)
		}
	}
	return list
}
