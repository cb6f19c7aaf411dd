package link

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// yieldItems stops what the source has taken over, and lets the next sync overwrite the rest.
func (f *failback) yieldItems(ctx context.Context) error {
	s := f.s
	source, _ := sourceItems(ctx, s, f.taken)
	y := f.handover().items(s.view().items(), source)
	s.notes = append(s.notes, y.notes...)
	for _, text := range y.notes { // the answer may be cut short, or never arrive
		s.Log.Info("link reverse", "link", s.link.Name, "note", text)
	}
	for _, name := range y.undeploy {
		if _, err := s.control().Deploy(ctx, controller.Deployment{Name: name, At: time.Now().UnixMilli(), By: "link " + s.link.Name}); err != nil {
			return err
		}
	}
	refusals, err := s.control().PutItems(ctx, y.remove)
	if err := cmp.Or(err, cmp.Or(refusals...), standDown(ctx, s)); err != nil {
		return err
	}
	changes := forget(s)
	for key, sum := range y.copied {
		changes = append(changes, linkmeta.Item{Key: key, Sum: sum}.Change(s.link.Name))
	}
	return s.put(ctx, changes...)
}

// dropOwnOffsets deletes the group offsets of mirrors that the source does not have.
func (f *failback) dropOwnOffsets(ctx context.Context) error {
	s := f.s
	var ours, theirs map[string]*group
	err := retry(ctx, cutoverWait, func() (err error) {
		ours, err = readGroups(ctx, s, s.local, s.mirrors(linkapi.Mirroring))
		theirs = emptyGroups(ours)
		return cmp.Or(err, atSource("read group offsets", fetchCommits(ctx, s.source, theirs)))
	})
	if err != nil {
		s.note("group offsets that are only here stay: %s", err)
		return ctx.Err()
	}
	for name, g := range ours {
		var own kadm.TopicsSet
		for id := range g.commits {
			if !theirs[name].has(id) {
				own.Add(id.Topic, id.Index)
			}
		}
		if len(own) > 0 {
			s.note("group %s had offsets for %s only here; %s", name, some(own.Topics()), f.dropOffsets(ctx, g, own))
		}
	}
	return nil
}

// dropOffsets returns what has become of them.
func (f *failback) dropOffsets(ctx context.Context, g *group, own kadm.TopicsSet) string {
	if !f.handover().whole() || g.protocol == shareProtocol {
		return "they stay"
	}
	deleted, err := f.s.local.admin.DeleteOffsets(ctx, g.name, own)
	if err = cmp.Or(err, deleted.Error()); err != nil {
		return "they stay: " + describe(err)
	}
	return "they are deleted"
}
