package mirror

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// Recopy is the advice for a mirror that cannot follow its source.
const Recopy = "delete the topic here to copy it again, or keep it with sluice link failover --topics"

// Topic is a topic of this cluster that a link has made.
type Topic struct {
	linkmeta.Mirror
	Partitions int
}

// InState returns those of mirrors that are in a state.
func InState(mirrors []Topic, state linkapi.State) []Topic {
	return slices.DeleteFunc(slices.Clone(mirrors), func(m Topic) bool { return m.State != state })
}

// Names returns those of mirrors.
func Names(mirrors []Topic) (names []string) {
	for _, m := range mirrors {
		names = append(names, m.Topic)
	}
	return names
}

// PartitionsOf returns all partitions of mirrors, in order.
func PartitionsOf(mirrors ...Topic) (ids []partition.ID) {
	for _, m := range mirrors {
		for n := range int32(m.Partitions) {
			ids = append(ids, partition.ID{Topic: m.Topic, Index: n})
		}
	}
	return ids
}

// Chosen returns the mirrors that patterns name, or all. A pattern that names none is a mistake.
func Chosen(mirrors []Topic, patterns []string) ([]Topic, error) {
	wanted, err := linkapi.Filter(patterns, nil)
	if err != nil {
		return nil, finding.Invalid("topics: %s", err)
	}
	for _, pattern := range patterns {
		one, _ := linkapi.Filter([]string{pattern}, nil) // it has just compiled
		if !slices.ContainsFunc(mirrors, func(m Topic) bool { return one(m.Topic) }) {
			return nil, finding.Invalid("%q matches no topic of the link; sluice link status lists them", pattern)
		}
	}
	return slices.DeleteFunc(mirrors, func(m Topic) bool { return !wanted(m.Topic) }), nil
}

// NamedIn returns a filter that selects mirrors.
func NamedIn(mirrors []Topic) func(topic string) bool {
	names := map[string]bool{}
	for _, m := range mirrors {
		names[m.Topic] = true
	}
	return func(topic string) bool { return names[topic] }
}

// AnyTopic is the filter that selects all.
func AnyTopic(string) bool { return true }

// Count words the number of topics and partitions.
func Count(mirrors []Topic) string {
	return plural.Count(len(mirrors), "topic") + " with " + plural.Count(len(PartitionsOf(mirrors...)), "partition")
}

// CheckIn says why m cannot follow its topic among those of the source.
func (m Topic) CheckIn(topics map[string]cluster.Topic) error {
	switch t, ok := topics[m.Topic]; {
	case !ok:
		return errors.New("the topic was deleted at the source, or the link may not describe it; delete it here, or keep it with sluice link failover --topics")
	case t.Err != nil:
		return finding.AtSource("describe the topic", t.Err)
	case !m.OwnID && t.Id != m.ID:
		return errors.New("the topic was recreated at the source; " + Recopy)
	case len(t.Routes) < m.Partitions:
		return fmt.Errorf("the topic has only %s at the source; %s", plural.Count(len(t.Routes), "partition"), Recopy)
	}
	return nil
}

// OffsetAt is one of a mirror's Ends or Stable. A partition that was added later began at 0.
func OffsetAt(list []int64, index int32) int64 {
	if int(index) < len(list) {
		return list[index]
	}
	return 0
}

// Recreated reports whether a shrink has removed an earlier partition with this index. The new one
// shares no offsets with the source's.
func (m Topic) Recreated(index int32) bool { return m.ShrunkTo > 0 && index >= m.ShrunkTo }

// PromotedAt returns the PromotionEnd and Next of a copyback.Partition.
func (m Topic) PromotedAt(index int32) (end, next int64) {
	if m.Recreated(index) {
		return 0, 0
	}
	return OffsetAt(m.Ends, index), OffsetAt(m.Next, index)
}

// TrimWaits reports whether a topic's log start moves only with a checkpoint.
func TrimWaits(l linkmeta.Link, topic string) bool {
	return !consistent.HoldsPositions(topic) && (l.Standby || consistent.PurgedByOwner(topic))
}

// CheckTarget says why the source has no topic that can take m's records.
func (m Topic) CheckTarget(topics map[string]cluster.Topic) error {
	if count := len(topics[m.Topic].Routes); count > 0 && count < m.Partitions {
		return fmt.Errorf("give it %d partitions at the source first", m.Partitions)
	}
	if m.CheckIn(topics) != nil {
		return ErrNoTarget
	}
	return nil
}

// Anchor is the last record that a promoted partition got from its source, or zero.
func (m Topic) Anchor(index int32) topiccopy.Anchor {
	if int(index) >= len(m.Anchors) {
		return topiccopy.Anchor{}
	}
	return m.Anchors[index]
}

// EarlierCopies returns Mirror.Earlier for the copy that follows a deleted one.
func EarlierCopies(deleted linkmeta.Mirror) []topiccopy.Earlier {
	if len(deleted.Ends) == 0 { // it had only the source's records
		return deleted.Earlier
	}
	last := topiccopy.Earlier{Created: deleted.Created, Shifts: deleted.Shifts, Rehearsal: deleted.Rehearsal}
	if last.Shifts == nil {
		for index := range int32(len(deleted.Ends)) {
			if !(Topic{Mirror: deleted}).Recreated(index) {
				s := topiccopy.Unshifted(OffsetAt(deleted.Stable, index))
				s.Last = Topic{Mirror: deleted}.Anchor(index)
				last.Shifts = append(last.Shifts, s)
			}
		}
	}
	return topiccopy.Append(deleted.Earlier, last)
}

// These keep a topic from going back.
var (
	ErrNoTarget            = errors.New("it was deleted or recreated at the source, or the link may not describe it")
	ErrRollbackInterrupted = errors.New("the rollback was interrupted; finish it with sluice link rollback, or make the topic writable here with sluice link promote --topics")
)

// A promoted topic belongs to this cluster, even while links copy others from its source.

// OwnedHere holds from the decision of a cut-over to the end of a rollback.
func (m Topic) OwnedHere() bool {
	return m.Link != "" && m.State != linkapi.Mirroring && !m.RolledBack && !m.Rehearsal
}

// MovedIn reports whether the topic's clients have come here from the source of l, by any link.
// A standby's failover of single topics only keeps their records: the primary goes on.
func (m Topic) MovedIn(l linkmeta.Link) bool {
	if m.Link == l.Name {
		return m.OwnedHere() && (!l.Standby || !m.Failover)
	}
	return m.InheritedBy(l) || !l.Standby && m.promotedFrom(l.Cluster)
}

// promotedFrom also holds once the topic's link is deleted.
func (m Topic) promotedFrom(cluster string) bool {
	owned := m.OwnedHere() || m.Link == "" && m.State == linkapi.Promoted
	return owned && cluster != "" && m.Promotion != nil && m.Promotion.Source == cluster
}

// PromotingLink returns the PromotedBy of a standby's copy of m.
func (m Topic) PromotingLink() string {
	if m.OwnedHere() && !m.Standby {
		return m.Link
	}
	return m.PromotedBy
}

// ErrInherited refuses the rollback of a topic; see Topic.InheritedBy.
var ErrInherited = errors.New("it was promoted before a standby took over, so the link can no longer copy it back; the source lacks its newer records")

// InheritedBy reports whether l promoted the topic on a former primary. Here it belongs to the
// standby's link, which needs its offsets for the failback, so l has no way back.
func (m Topic) InheritedBy(l linkmeta.Link) bool {
	return m.PromotedBy != "" && m.PromotedBy == l.Name && m.Link != l.Name && m.State == linkapi.Promoted
}

// Inherited returns the topics that are InheritedBy l.
func (v *View) Inherited(l linkmeta.Link) (list []Topic) {
	for _, t := range v.Topics() {
		if m := v.Mirrors[t.Name]; m.InheritedBy(l) {
			list = append(list, m)
		}
	}
	return list
}

// NoteInherited names the topics that are InheritedBy l.
func NoteInherited(f *finding.Findings, v *View, l linkmeta.Link) {
	for _, m := range v.Inherited(l) {
		f.Note("%s of link %s: %s", m.Topic, l.Name, ErrInherited)
	}
}

// DeletedMirrors returns, by name, the last copy of each of a link's topics that was deleted here.
func (v *View) DeletedMirrors(link string) map[string]Topic {
	last := map[string]Topic{}
	for _, m := range v.Deleted() {
		if (m.Link == link || m.PromotedBy == link) && v.Mirrors[m.Topic].Link != link && m.Created >= last[m.Topic].Created {
			last[m.Topic] = Topic{Mirror: m}
		}
	}
	return last
}

// DeletedPromoted returns the names that a link does not copy again, whatever the source has under
// them. A standby does copy a topic that its primary has recreated.
func (v *View) DeletedPromoted(l linkmeta.Link) map[string]bool {
	names := map[string]bool{}
	for name, m := range v.DeletedMirrors(l.Name) {
		if m.State == linkapi.Promoted && !l.Standby && !l.Reversed {
			names[name] = true
		}
	}
	return names
}

// NeedsSource is false once all of a link's topics are promoted, at once or one by one.
func (v *View) NeedsSource(l linkmeta.Link) bool {
	if l.State != linkapi.Mirroring || l.Standby {
		return l.State != linkapi.Promoted
	}
	promoted := len(v.Of(l.Name, linkapi.Promoted)) + len(v.DeletedPromoted(l)) + len(v.Inherited(l))
	return promoted == 0 || len(v.Of(l.Name, linkapi.Mirroring)) > 0
}

// PromotionToInherit returns the Inherited of a standby's copy of m.
func (m Topic) PromotionToInherit() *linkapi.InheritedPromotion {
	if m.Promotion == nil {
		return m.Inherited
	}
	return &linkapi.InheritedPromotion{Promotion: *m.Promotion, Ends: m.Ends}
}

// CopiesBack reports whether the topic's new records are copied to the source.
func (m Topic) CopiesBack() bool { return m.State == linkapi.Promoted && m.CopyBack && !m.Rehearsal }

// GroupMovedIn needs all the offsets that g has in this cluster.
func GroupMovedIn(g *cluster.Group, l linkmeta.Link, mirrors map[string]Topic) bool {
	return g.Reads(func(topic string) bool { return mirrors[topic].MovedIn(l) })
}

// CanRollBack also means that only a rollback can have frozen the link's topics.
func CanRollBack(l linkmeta.Link) bool {
	return !l.Standby && !l.Reversed && l.State != linkapi.Reversing
}

// Unfinished returns the frozen topics that may have records which the source lacks.
func Unfinished(l linkmeta.Link, mirrors []Topic) []Topic {
	return slices.DeleteFunc(InState(mirrors, linkapi.Frozen), func(m Topic) bool { return m.WentBack(l) })
}
