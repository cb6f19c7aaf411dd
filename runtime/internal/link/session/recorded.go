package session

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

// MayHaveMissedDeletes begins the text of a finding of the kind Unverified.
const MayHaveMissedDeletes = "the link may have lagged by more than delete.retention.ms, and missed deletions"

// findingKind is what can happen to a partition that nobody could find out again later.
type findingKind string

const (
	Skipped    findingKind = "gap"
	Unverified findingKind = linkmeta.Unverified
	LeftBehind findingKind = "late"
)

func (k findingKind) Name(link string, id partition.ID) string {
	return fmt.Sprintf("%s/%s %s", link, k, id)
}

// Record stores a finding, in place of the partition's last one of its kind.
func (k findingKind) Record(ctx context.Context, n *Node, id partition.ID, text string) error {
	m := n.View().Mirrors[id.Topic]
	f := linkmeta.Finding{Topic: id.Topic, Created: m.Created, Text: fmt.Sprintf("partition %d: %s", id.Index, text), Problem: k != Skipped}
	if o, ok := n.View().Object(linkmeta.FindingKind, k.Name(m.Link, id)); ok && k != Unverified && linkmeta.Decode[linkmeta.Finding](o) == f {
		return nil
	}
	return n.Put(ctx, f.Change(k.Name(m.Link, id)))
}

// Recorded returns a link's stored findings, and apart from them those that no longer apply.
func Recorded(v *mirror.View, link string) (found finding.Findings, obsolete []controller.Object) {
	for _, o := range linkmeta.Owned(v.Image, linkmeta.FindingKind, link) {
		f := linkmeta.Decode[linkmeta.Finding](o)
		switch _, deployed := v.Deployment(f.Topology); {
		case deployed, f.Created != v.Mirrors[f.Topic].Created:
			obsolete = append(obsolete, o)
		case f.Problem:
			found.Problems = append(found.Problems, finding.Problem{Topic: f.Topic, Text: f.Text})
		default:
			found.Note("%s", finding.Problem{Topic: f.Topic, Text: f.Text})
		}
	}
	return found, obsolete
}

// AddRecorded adds a link's stored findings, without the problems of topics that are not wanted.
func AddRecorded(f *finding.Findings, v *mirror.View, link string, wanted func(topic string) bool) {
	found, _ := Recorded(v, link)
	f.Notes = append(f.Notes, found.Notes...)
	for _, p := range found.Problems {
		if p.Topic == "" || wanted(p.Topic) {
			f.Problems = append(f.Problems, p)
		}
	}
}
