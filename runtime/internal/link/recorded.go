package link

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// findingKind is what can happen to a partition that nobody could find out again later.
type findingKind string

const (
	skipped    findingKind = "gap"
	unverified findingKind = linkmeta.Unverified
	leftBehind findingKind = "late"
)

func (k findingKind) name(link string, id partition.ID) string {
	return fmt.Sprintf("%s/%s %s", link, k, id)
}

// record stores a finding, in place of the partition's last one of its kind.
func (k findingKind) record(ctx context.Context, s *Service, id partition.ID, text string) error {
	m := s.view().mirrors[id.Topic]
	f := linkmeta.Finding{Topic: id.Topic, Created: m.Created, Text: fmt.Sprintf("partition %d: %s", id.Index, text), Problem: k != skipped}
	if o, ok := s.view().Object(linkmeta.FindingKind, k.name(m.Link, id)); ok && k != unverified && linkmeta.Decode[linkmeta.Finding](o) == f {
		return nil
	}
	return s.put(ctx, f.Change(k.name(m.Link, id)))
}

// recorded returns a link's stored findings, and apart from them those that no longer apply.
func (v *view) recorded(link string) (found findings, obsolete []controller.Object) {
	for _, o := range linkmeta.Owned(v.Image, linkmeta.FindingKind, link) {
		f := linkmeta.Decode[linkmeta.Finding](o)
		switch _, deployed := v.Deployment(f.Topology); {
		case deployed, f.Created != v.mirrors[f.Topic].Created:
			obsolete = append(obsolete, o)
		case f.Problem:
			found.problems = append(found.problems, problem{f.Topic, f.Text})
		default:
			found.note("%s", problem{f.Topic, f.Text})
		}
	}
	return found, obsolete
}

// addRecorded adds a link's stored findings, without the problems of topics that are not wanted.
func (f *findings) addRecorded(v *view, link string, wanted func(topic string) bool) {
	found, _ := v.recorded(link)
	f.notes = append(f.notes, found.notes...)
	for _, p := range found.problems {
		if p.topic == "" || wanted(p.topic) {
			f.problems = append(f.problems, p)
		}
	}
}

func anyTopic(string) bool { return true }
