// Package mirror reads links and their topics from an image of the metadata, and answers what state
// they are in. It does no I/O.
package mirror

import (
	"fmt"
	"path"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/registry"
)

// View is an image of the metadata with its links decoded. It does not change.
type View struct {
	*controller.Image
	Links   []linkmeta.Link
	Mirrors map[string]Topic // by topic, of the topics that exist
	// These are decoded at their first use.
	Copied     func() map[string]map[string]linkmeta.Item // by link and key
	LocalItems func() linkmeta.Items
	Deleted    func() []linkmeta.Mirror // whose topics are gone
}

// NewView decodes the links and mirrors of an image.
func NewView(image *controller.Image) *View {
	v := &View{Image: image, Mirrors: map[string]Topic{}}
	v.Copied = sync.OnceValue(v.decodeCopied)
	v.Deleted = sync.OnceValue(v.decodeDeleted)
	v.LocalItems = sync.OnceValue(func() linkmeta.Items { return linkmeta.LocalItems(image) })
	for _, o := range image.Objects(linkmeta.LinkKind) {
		l, _ := linkmeta.FindLink(image, o.Name)
		v.Links = append(v.Links, l)
	}
	for _, t := range image.Topics() {
		if m, ok := linkmeta.FindMirror(image, t.ID); ok {
			v.Mirrors[t.Name] = Topic{m, len(t.Partitions)}
		}
	}
	return v
}

func (v *View) decodeCopied() map[string]map[string]linkmeta.Item {
	copied := map[string]map[string]linkmeta.Item{}
	for _, o := range v.Objects(linkmeta.ItemKind) {
		link, item := path.Dir(o.Name), linkmeta.Decode[linkmeta.Item](o)
		if copied[link] == nil {
			copied[link] = map[string]linkmeta.Item{}
		}
		copied[link][item.Key] = item
	}
	return copied
}

// Fenced says why a link does not run, or nil. One that rehearses keeps in touch with its source.
func (v *View) Fenced(l linkmeta.Link) error {
	if f := v.Fence(); dormant(f) && (f.By != linkapi.RehearsalKind || l.State != linkapi.Rehearsing) {
		return fmt.Errorf("links do not run while this cluster is fenced (%s); see sluice cluster health", f.Kind)
	}
	return nil
}

// Of returns a link's topics by name: those in one of states, or all.
func (v *View) Of(link string, states ...linkapi.State) (list []Topic) {
	for _, t := range v.Topics() {
		if m, ok := v.Mirrors[t.Name]; ok && m.Link == link && (len(states) == 0 || slices.Contains(states, m.State)) {
			list = append(list, m)
		}
	}
	return list
}

// Current returns those of mirrors that still exist, as they are in v.
func (v *View) Current(mirrors []Topic) (list []Topic) {
	for _, m := range mirrors {
		if now, ok := v.Mirrors[m.Topic]; ok && now.ID == m.ID {
			list = append(list, now)
		}
	}
	return list
}

// OwnTopics returns the clients' topics that no link has made.
func (v *View) OwnTopics() (names []string) {
	for _, t := range v.Topics() {
		if _, copied := v.Mirrors[t.Name]; !copied && !t.Internal && (inventory.RoleOf(t.Name) == inventory.Records || t.Name == registry.Topic) {
			names = append(names, t.Name)
		}
	}
	return names
}

// MirrorOf also finds the mirror of a deleted topic.
func (v *View) MirrorOf(id controller.TopicID) linkmeta.Mirror {
	m, _ := linkmeta.FindMirror(v.Image, id)
	return m
}

func (v *View) decodeDeleted() (deleted []linkmeta.Mirror) {
	for _, o := range v.Objects(linkapi.MirrorKind) {
		if m := linkmeta.Decode[linkmeta.Mirror](o); v.Mirrors[m.Topic].ID != m.ID {
			deleted = append(deleted, m)
		}
	}
	return deleted
}

// GapsAtSource adds to those that the source has told the leading gap, if the copy has yet to reach that.
func (v *View) GapsAtSource(told gapquery.Gaps, p linkapi.LinkPartition) offsetgap.List {
	gaps := told[p.Topic][p.Partition]
	if p.End != 0 {
		return gaps
	}
	return gaps.With(offsetgap.Gap{To: int64(v.FirstOffset(v.Mirrors[p.Topic].ID, p.Partition))})
}

// CheckpointName differs for each copy of a topic, and for each partition that has had an index.
func (v *View) CheckpointName(id partition.ID) string {
	m := v.Mirrors[id.Topic]
	name := fmt.Sprintf("%s/%s %d %d", m.Link, m.ID, m.Created, id.Index)
	if t, ok := v.Topic(id.Topic); ok && m.Recreated(id.Index) && int(id.Index) < len(t.Partitions) {
		name += fmt.Sprintf(" %d", t.Partitions[id.Index].Created)
	}
	return name
}

// CopiedBack reports whether the copier may have written to a partition at the source.
func (v *View) CopiedBack(id partition.ID) bool {
	_, ok := v.Object(linkmeta.CopyBackKind, v.CheckpointName(id))
	return ok
}

// WritesBack reports whether the source may have got records of a partition from its link.
func (v *View) WritesBack(id partition.ID) bool {
	m := v.Mirrors[id.Topic]
	return m.State != linkapi.Mirroring && (m.CopyBack || m.RolledBack || v.CopiedBack(id))
}

// LagOf counts the offsets outside gaps that are not copied yet; -1 is unknown.
func LagOf(p linkapi.LinkPartition, gaps offsetgap.List) int64 {
	if p.SourceEnd < 0 || p.End < 0 {
		return -1
	}
	return gaps.Count(p.End, p.SourceEnd)
}
