package syncer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// DropDeletedCommits deletes the offsets that the link has written, and the source no longer has.
// It asks each group's coordinator, since a listing lacks the groups of a broker that is down.
func DropDeletedCommits(ctx context.Context, s *Turn, listed map[string]*cluster.Group, wanted func(topic string) bool) error {
	written, theirs, ours := s.State.Committed, map[string]*cluster.Group{}, map[string]*cluster.Group{}
	for name, commits := range written {
		maps.DeleteFunc(commits, func(id partition.ID, _ int64) bool { return s.View().Mirrors[id.Topic].State != linkapi.Mirroring })
		for id := range commits {
			if g := (&cluster.Group{Name: name}); wanted(id.Topic) && !listed[name].Has(id) {
				theirs[name], ours[name] = g.Empty(), g.Empty()
			}
		}
	}
	_ = cluster.FetchCommits(ctx, s.Source, theirs) // those without an answer stay
	if err := cluster.FetchCommits(ctx, s.Local, ours); err != nil || len(theirs) == 0 {
		return err
	}
	known, _, err := s.Source.Topics(ctx)
	if err != nil {
		return finding.AtSource("list topics", err)
	}
	for name, g := range theirs {
		if mirror.GroupMovedIn(ours[name], s.Link, s.View().Mirrors) {
			maps.DeleteFunc(written[name], func(id partition.ID, _ int64) bool { return !g.Has(id) })
			continue
		}
		var gone kadm.TopicsSet
		for id, at := range written[name] {
			switch {
			case g.Has(id), !wanted(id.Topic):
			case !ours[name].Has(id) || ours[name].Commits[id].Offset != at: // deleted already, or this cluster's own
				delete(written[name], id)
			case s.View().Mirrors[id.Topic].CheckIn(known) == nil: // a topic that is lost at the source keeps its offsets here
				gone.Add(id.Topic, id.Index)
			}
		}
		_, _ = s.Local.Admin.DeleteOffsets(ctx, name, gone) // or the next pass does
	}
	maps.DeleteFunc(written, func(_ string, commits cluster.Offsets) bool { return len(commits) == 0 })
	return nil
}

// CommitPlanner decides which of the source's offsets to commit here.
type CommitPlanner struct {
	Link    linkmeta.Link
	Mirrors map[string]mirror.Topic
	Reports map[partition.ID]session.ReplicaReport
}

// Plan returns the offsets to commit. It adds to written those that are equal, and sets theirs.Ahead and Kept.
func (p CommitPlanner) Plan(theirs, ours *cluster.Group, written cluster.Offsets) (update *cluster.Group, err error) {
	update = ours.Empty()
	movedIn := mirror.GroupMovedIn(ours, p.Link, p.Mirrors)
	for id, want := range theirs.Commits {
		report, led := p.Reports[id]
		have, has := ours.Commits[id]
		want.Offset = min(want.Offset, report.End)
		// An offset goes back only if the source surely has the group's last word.
		mayRewind := theirs.Active || p.Link.Standby || p.Link.Reversed || have.Offset == written[id]
		switch m := p.Mirrors[id.Topic]; {
		case m.State != linkapi.Mirroring || int(id.Index) >= m.Partitions:
		case !led:
			err = fmt.Errorf("the offsets of group %s wait for a leader of %s", theirs.Name, id)
		case has && have == want:
			written[id] = want.Offset
			if theirs.Renew {
				update.Commits[id] = want
			}
		case movedIn && keepsOffset(theirs, ours, id, written):
			theirs.Kept = true
		case has && have.Offset > want.Offset && !mayRewind:
			theirs.Ahead = true
		default:
			update.Commits[id] = want
		}
	}
	return update, err
}

// CopyCommits commits the offsets of the source's groups here, as far as the records are copied.
func CopyCommits(ctx context.Context, s *Turn, groups map[string]*cluster.Group) error {
	if len(groups) == 0 {
		return nil
	}
	here := cluster.EmptyGroups(groups)
	failed := cluster.FetchCommits(ctx, s.Local, here)
	reports, _ := s.AskLeaders(ctx, session.PeerRequest{Link: s.Link.Name})
	if err := s.Control().CatchUp(ctx); err != nil { // another coordinator may have promoted them
		return err
	}
	view, written := s.View(), s.State.Committed
	var updates []*cluster.Group
	for name, local := range here {
		if written[name] == nil {
			written[name] = cluster.Offsets{}
		}
		if err := recallClientCommits(ctx, s.Session, local, written[name]); err != nil {
			failed = err
			continue
		}
		update, err := CommitPlanner{s.Link, view.Mirrors, reports}.Plan(groups[name], local, written[name])
		failed = cmp.Or(failed, err)
		if groups[name].Kept {
			s.Note("group %s has moved here, and keeps offsets for mirror topics that differ from the source's", name)
		}
		if groups[name].Ahead {
			s.Note("group %s has read further here than at the source, and keeps those offsets", name)
		}
		if len(update.Commits) > 0 {
			updates = append(updates, update)
		}
		if s.Link.Standby && !mirror.GroupMovedIn(local, s.Link, view.Mirrors) {
			claimNewOffsets(written[name], update, local)
		}
	}
	failed = cmp.Or(failed, s.storeCopiedOffsets(ctx))
	for i, err := range cluster.Concurrently(updates, func(g *cluster.Group) error { return g.CommitTo(ctx, s.Local) }) {
		switch name := updates[i].Name; {
		case coordinated.HasMembers(err):
			groups[name].Refused = true
			s.Note("group %s has members here, so its offsets are not copied", name)
		case err != nil:
			failed = err
			if !cluster.IsTransient(err) {
				groups[name].Rejected = err
			}
			if mirror.GroupMovedIn(here[name], s.Link, view.Mirrors) { // the commit may be stored, and must not count as a client's
				maps.DeleteFunc(written[name], func(id partition.ID, _ int64) bool { return updates[i].Has(id) })
			}
		default:
			for id, at := range updates[i].Commits {
				written[name][id] = at.Offset
			}
		}
	}
	return failed
}

// A group that has offsets here for a promoted topic has moved in. It may also read topics that are
// still mirrored, in either cluster. Those offsets follow the source until a client commits here.

// notWritten, among the offsets that a link has written, marks one that a client has committed here.
const notWritten = -1

// keepsOffset reports whether a group that has moved in ignores the source's offset for a mirror.
// A lower one from a group that no longer runs there is a reset.
func keepsOffset(theirs, ours *cluster.Group, id partition.ID, written cluster.Offsets) bool {
	have, has := ours.Commits[id]
	last, known := written[id]
	if !has {
		return false
	}
	if known && have.Offset != last {
		return true
	}
	return theirs.Commits[id].Offset < have.Offset && !theirs.Active
}

// recallClientCommits fills in written for the mirrors of a group that has moved in, as is needed after
// a restart. Consumers commit a leader epoch, and a link does not.
func recallClientCommits(ctx context.Context, s *session.Session, ours *cluster.Group, written cluster.Offsets) error {
	mirrors := s.View().Mirrors
	if ours.Protocol == cluster.ShareProtocol || !mirror.GroupMovedIn(ours, s.Link, mirrors) {
		return nil
	}
	unknown := slices.DeleteFunc(slices.Collect(maps.Keys(ours.Commits)), func(id partition.ID) bool {
		_, known := written[id]
		return known || mirrors[id.Topic].State != linkapi.Mirroring
	})
	if len(unknown) == 0 {
		return nil
	}
	fetched, err := s.Local.Admin.FetchOffsets(ctx, ours.Name)
	if err != nil {
		return err
	}
	for _, id := range unknown {
		written[id] = ours.Commits[id].Offset
		if fetched[id.Topic][id.Index].LeaderEpoch >= 0 {
			written[id] = notWritten
		}
	}
	return nil
}

// A standby stores which groups and topics it has copied offsets of. After a restart it could not
// otherwise tell those that the source has deleted or lost from those of its own consumers.

const (
	// copiedOffsets is the kind of those items. Their name is a topic, a space and a group.
	copiedOffsets = "group-offsets"
	// copiedOffsetsMax bounds their number, and copiedGroupBytesMax a group's name.
	copiedOffsetsMax    = 10_000
	copiedGroupBytesMax = 1000
)

func copiedOffsetsKey(topic, group string) string {
	return linkmeta.Key(copiedOffsets, topic+" "+group)
}

// planCopiedOffsets returns the changes after which the stored items name what the link has written.
func planCopiedOffsets(written map[string]cluster.Offsets, stored map[string]linkmeta.Item) (changes []linkmeta.Item) {
	missing := map[string]bool{}
	for name, commits := range written {
		if len(name) > copiedGroupBytesMax || !utf8.ValidString(name) {
			continue
		}
		for id := range commits {
			missing[copiedOffsetsKey(id.Topic, name)] = true
		}
	}
	room := copiedOffsetsMax
	for key := range stored {
		if kind, _ := linkmeta.SplitKey(key); kind == copiedOffsets && !missing[key] {
			changes = append(changes, linkmeta.Item{Key: key})
		} else if missing[key] {
			delete(missing, key)
			room--
		}
	}
	for key := range missing {
		if room--; room >= 0 {
			changes = append(changes, linkmeta.Item{Key: key, Sum: linkmeta.Sum(linkmeta.Present)})
		}
	}
	return changes
}

// claimNewOffsets counts the offsets of update that are new here as written, ahead of their commit.
// After a crash or a lost answer they would otherwise pass for a local consumer's, and never be deleted.
func claimNewOffsets(written cluster.Offsets, update, ours *cluster.Group) {
	for id, at := range update.Commits {
		if !ours.Has(id) {
			written[id] = at.Offset
		}
	}
}

// storeCopiedOffsets does nothing before recallCopiedOffsets, which only a standby calls.
func (s *Turn) storeCopiedOffsets(ctx context.Context) error {
	if !s.recalled {
		return nil
	}
	var changes []controller.ObjectChange
	for _, item := range planCopiedOffsets(s.State.Committed, session.CopiedItems(s.Session)) {
		changes = append(changes, item.Change(s.Link.Name))
	}
	return s.Put(ctx, changes...)
}

// recallCopiedOffsets takes what the stored groups have here as written by the link, once in a session.
func (p *Pass) recallCopiedOffsets(ctx context.Context) error {
	if p.recalled {
		return nil
	}
	stored, groups := session.CopiedItems(p.Session), map[string]*cluster.Group{}
	for key := range stored {
		if kind, pair := linkmeta.SplitKey(key); kind == copiedOffsets {
			_, name, _ := strings.Cut(pair, " ")
			groups[name] = (&cluster.Group{Name: name}).Empty()
		}
	}
	if err := cluster.FetchCommits(ctx, p.Local, groups); err != nil {
		return fmt.Errorf("read the group offsets here: %w", err)
	}
	for name, g := range groups {
		written := cluster.Offsets{}
		for id, at := range g.Commits {
			if _, copied := stored[copiedOffsetsKey(id.Topic, name)]; copied {
				written[id] = at.Offset
			}
		}
		p.State.Committed[name] = written
	}
	p.recalled = true
	return nil
}
