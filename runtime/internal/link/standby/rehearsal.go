package standby

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/cutover"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

// A rehearsal is a cut-over of the topics alone. It begins no generation, so no notice can fence the
// primary, and it leaves no offset gap, so a topic that nobody writes to can go on as a mirror.
//
// Invariants: a Rehearsing link has a savepoint, the fence is set only while the link is Rehearsing,
// and its topics are writable only under the fence. Every step can be repeated.

// beginRehearsal does what must come before a topic is writable.
func beginRehearsal(ctx context.Context, s *syncer.Turn) error {
	ending := func(m mirror.Topic) bool { return m.Rehearsal }
	switch fence := s.View().Fence(); {
	case s.Link.State == linkapi.Rehearsing && slices.ContainsFunc(s.Mirrors(linkapi.Mirroring, linkapi.Frozen), ending):
		return errors.New("the last rehearsal has not finished ending; run sluice link resume first")
	case fence.Set() && (fence.By != linkapi.RehearsalKind || s.Link.State != linkapi.Rehearsing):
		return errors.New(fence.String())
	case s.Link.State == linkapi.Mirroring, s.Link.State == linkapi.Paused:
		if err := cutover.Advance(ctx, s); err != nil {
			return err
		}
		if err := storeSavepoint(ctx, s.Session); err != nil {
			return err
		}
		s.Link.State = linkapi.Rehearsing
		if err := s.Save(ctx, s.FollowedSource().Change(s.Link.Name)); err != nil {
			return err
		}
	case s.Link.State != linkapi.Rehearsing:
		return fmt.Errorf("link %s is %s, so there is no failover to rehearse", s.Link.Name, s.Link.State)
	}
	for _, key := range cutover.PlanTakeover(s.Link, session.CopiedItems(s.Session), s.View().LocalItems()).Conflicts {
		s.Fail("", fmt.Errorf("the source's %s would not be taken over: this cluster has its own", key))
	}
	cutover.NoteKept(&s.Findings, session.CopiedItems(s.Session))
	return s.Control().SetFence(ctx, lineage.Fence{Kind: lineage.Rehearsal, By: linkapi.RehearsalKind, Why: cutover.Rehearsing(s.Link).Error()})
}

// undoRehearsal freezes the rehearsed topics, and takes all but their records back to the savepoint.
// It does not need the source. It waits for test consumers to leave their groups, unless it may evict them.
func undoRehearsal(ctx context.Context, s *syncer.Turn, evict bool) ([]mirror.Topic, map[partition.ID]session.ReplicaReport, error) {
	s.Progress("discarding what the rehearsal has changed; its consumers must have stopped")
	if err := backoff.Retry(ctx, cluster.Poll.For(session.CutoverWait), func() error { return cutover.Advance(ctx, s) }); err != nil {
		return nil, nil, err
	}
	reports, err := cutover.Freeze(ctx, s.Session, slices.DeleteFunc(s.Mirrors(), func(m mirror.Topic) bool { return !m.Rehearsal }))
	if err == nil {
		err = restoreSavepoint(ctx, s.Session, evict)
	}
	return s.Mirrors(linkapi.Frozen), reports, err
}

// liftRehearsal makes frozen topics mirrors again, and lifts the fence.
func liftRehearsal(ctx context.Context, s *session.Session, mirrors []mirror.Topic) error {
	var changes []controller.ObjectChange
	for _, m := range mirrors {
		m.State = linkapi.Mirroring
		changes = append(changes, m.Change())
	}
	if err := s.Put(ctx, changes...); err != nil || s.View().Fence().By != linkapi.RehearsalKind {
		return err
	}
	return s.Control().SetFence(ctx, lineage.Fence{})
}

// abandonRehearsal prepares a real failover. It hides the records of test clients.
func abandonRehearsal(ctx context.Context, s *syncer.Turn) error {
	mirrors, reports, err := undoRehearsal(ctx, s, true)
	if err != nil {
		return err
	}
	for n, m := range mirrors {
		mirrors[n].HiddenRanges = map[int32][]linkapi.HiddenRange{}
		for _, id := range mirror.PartitionsOf(m) {
			r := reports[id]
			f := fork{start: r.Start, branch: mirror.OffsetAt(m.Next, id.Index), end: r.End, epoch: r.Epoch}
			if hidden := f.hiddenAfter(m.HiddenRanges[id.Index]); len(hidden) > 0 {
				mirrors[n].HiddenRanges[id.Index] = hidden
			}
		}
	}
	s.Note("the rehearsal is ended, and what its clients wrote is discarded")
	return liftRehearsal(ctx, s.Session, mirrors)
}

// EndRehearsal makes the cluster a standby again. A topic that was written is copied again, since
// the source needs those offsets.
func EndRehearsal(ctx context.Context, s *syncer.Turn, acceptSource bool) (r linkapi.LinkResult, err error) {
	mirrors, reports, err := undoRehearsal(ctx, s, false)
	if err != nil {
		return r, err
	}
	var written, intact []mirror.Topic
	for _, m := range mirrors {
		if slices.ContainsFunc(mirror.PartitionsOf(m), func(id partition.ID) bool { return reports[id].End != mirror.OffsetAt(m.Ends, id.Index) }) {
			written = append(written, m)
			continue
		}
		m.Rehearsal, m.Failover, m.Gap, m.Sized = false, false, 0, nil
		m.Ends, m.Stable, m.Anchors, m.Next = nil, nil, nil, nil
		intact = append(intact, m)
	}
	f := &failback{s: s}
	if err := f.dropWritten(ctx, written, acceptSource); err != nil {
		return r, fmt.Errorf("the topics are read-only, but the rehearsal cannot end: %w; run this again, or keep this copy with sluice link failover", err)
	}
	if err := liftRehearsal(ctx, s.Session, intact); err != nil {
		return r, err
	}
	s.State.Reset()
	s.Link.State, s.Link.KeepTopologies = linkapi.Mirroring, false
	if err = s.Save(ctx); err == nil && len(f.recopied) > 0 {
		err = f.awaitTopics(ctx)
	}
	r.Summary = fmt.Sprintf("the rehearsal is ended, and link %s is mirroring; sluice link verify %[1]s passes once it has caught up", s.Link.Name)
	return r, err
}

// dropWritten deletes topics, unless this may be their only copy.
func (f *failback) dropWritten(ctx context.Context, written []mirror.Topic, acceptSource bool) (err error) {
	s := f.s
	if len(written) == 0 {
		return nil
	}
	f.source.Known, err = s.ReadSource(ctx)
	if err = cmp.Or(err, mirror.Unusable(s.Export)); err != nil {
		return err
	}
	if err := checkSourceHas(ctx, s, f.source.Known, written); err != nil && !acceptSource {
		return fmt.Errorf("%w (--accept-source discards what only this standby has)", err)
	}
	source := s.FollowedSource()
	source.Point = time.Time{} // until the topics are back
	s.State.Reset()
	if err := syncer.StoreSource(ctx, s.Session, source); err != nil {
		return err
	}
	for _, m := range written {
		if err := f.recopy(ctx, m, "the rehearsal has written to it, or aborted a transaction"); err != nil {
			return err
		}
	}
	return nil
}

// checkSourceHas returns nil if the source still has what was copied of stopped mirrors.
func checkSourceHas(ctx context.Context, s *syncer.Turn, topics map[string]cluster.Topic, mirrors []mirror.Topic) error {
	if mirror.StalenessOf(s.FollowedSource(), s.Export).Records {
		return errors.New("the source was restored, and may be older than this standby")
	}
	for _, m := range mirrors {
		if m.CheckIn(topics) != nil {
			return fmt.Errorf("topic %s was deleted, recreated or scaled down at the source", m.Topic)
		}
	}
	ends, err := s.Source.ListAll(ctx, cluster.HighWatermark, mirror.PartitionsOf(mirrors...))
	for id, end := range ends {
		if end < mirror.OffsetAt(s.View().Mirrors[id.Topic].Ends, id.Index) {
			return fmt.Errorf("the source has lost records of %s", id)
		}
	}
	return finding.AtSource("list offsets", err)
}

// A savepoint is stored in parts that each fit into an object.
const savepointPartBytes, savepointBytesMax = 256 << 10, 32 << 20

// membersWait outlasts the default session of a consumer that was killed.
const membersWait = 50 * time.Second

// savepoint is what a standby had before its rehearsal, apart from records. It never changes. The
// source cannot take its place: that may be lost meanwhile, and lacks what is the standby's own.
type savepoint struct {
	Items  []inventory.Item             `json:"items"`
	Topics map[string]map[string]string `json:"topics"` // the configs, by topic id
	Groups map[string]savedGroup        `json:"groups"`
}

type savedGroup struct {
	coordinated.Group
	// Active says that it has members. One that had them before the rehearsal is no test client.
	Active bool `json:"active,omitempty"`
}

func readSavepoint(ctx context.Context, s *session.Session) (p savepoint, err error) {
	if err := s.Connect(); s.Local == nil { // the source is not needed
		return p, err
	}
	// No client changes these in a rehearsal, and a feature level cannot go back.
	others := []string{linkmeta.LinkKind, linkmeta.ItemKind, linkmeta.FindingKind, linkmeta.CopyBackKind, linkmeta.SourceKind, linkapi.MirrorKind, inventory.Topology, inventory.FeatureLevel}
	p.Items = slices.DeleteFunc(s.View().Items(), func(item inventory.Item) bool { return slices.Contains(others, item.Kind) })
	p.Topics, p.Groups = map[string]map[string]string{}, map[string]savedGroup{}
	for _, t := range s.View().Topics() {
		p.Topics[t.ID.String()] = t.Configs
	}
	var groups []coordinated.Group
	var listed kadm.ListedGroups
	err = backoff.Retry(ctx, cluster.Poll.For(session.CutoverWait), func() (err error) {
		if groups, err = coordinated.Groups(ctx, s.Local.Client); err == nil {
			listed, err = s.Local.Groups(ctx)
		}
		return err
	})
	for name, l := range listed {
		p.Groups[name] = savedGroup{coordinated.Group{Name: name}, !strings.EqualFold(l.State, "Empty")}
	}
	for _, g := range groups {
		p.Groups[g.Name] = savedGroup{g, p.Groups[g.Name].Active}
	}
	return p, err
}

// SavepointParts returns the objects that hold the link's savepoint.
func SavepointParts(s *session.Session) []controller.Object {
	return linkmeta.Owned(s.View().Image, linkapi.RehearsalKind, s.Link.Name)
}

func storeSavepoint(ctx context.Context, s *session.Session) error {
	p, err := readSavepoint(ctx, s)
	if err = cmp.Or(err, s.Put(ctx, session.Deletions(SavepointParts(s))...)); err != nil {
		return err
	}
	text := []byte(linkmeta.JSON(p))
	if len(text) > savepointBytesMax {
		return fmt.Errorf("a rehearsal can save %d MiB of metadata and group offsets, and this cluster has more; rehearse with a backup of it", savepointBytesMax>>20)
	}
	var parts []controller.ObjectChange
	for part := range slices.Chunk(text, savepointPartBytes) {
		parts = append(parts, controller.ObjectChange{Kind: linkapi.RehearsalKind, Name: fmt.Sprintf("%s/%03d", s.Link.Name, len(parts)), Value: linkmeta.JSON(part)})
	}
	return s.Put(ctx, parts...)
}

func restoreSavepoint(ctx context.Context, s *session.Session, evict bool) error {
	var text []byte
	for _, o := range SavepointParts(s) {
		text = append(text, linkmeta.Decode[[]byte](o)...)
	}
	var saved savepoint
	if err := json.Unmarshal(text, &saved); err != nil {
		return fmt.Errorf("read the state from before the rehearsal: %w", err)
	}
	if err := saved.restoreTopics(ctx, s); err != nil {
		return err
	}
	return backoff.Retry(ctx, cluster.Poll.For(membersWait), func() error {
		now, err := readSavepoint(ctx, s)
		if err != nil {
			return err
		}
		return cmp.Or(saved.restoreGroups(ctx, s, now.Groups, evict), saved.restoreItems(ctx, s, now.Items))
	})
}

func (p savepoint) restoreTopics(ctx context.Context, s *session.Session) error {
	var created []mirror.Topic
	var altered []controller.Alteration
	for _, t := range s.View().Topics() {
		configs, existed := p.Topics[t.ID.String()]
		if ops := syncer.ConfigOps(t.Configs, configs); existed && len(ops) > 0 {
			altered = append(altered, controller.Alteration{Resource: controller.Resource{Kind: controller.TopicResource, Name: t.Name}, Ops: ops})
		} else if !existed && !t.Internal {
			s.Note("topic %s was created in the rehearsal, and is deleted", t.Name)
			created = append(created, mirror.Topic{Mirror: linkmeta.Mirror{ID: t.ID}})
		}
	}
	results, err := s.Control().AlterConfigs(ctx, altered, false)
	for n, r := range results {
		if r.Err != nil {
			s.Fail(altered[n].Name, fmt.Errorf("it keeps the configs of the rehearsal: %w", r.Err))
		}
	}
	return cmp.Or(err, session.DeleteTopics(ctx, s, created))
}

func (p savepoint) restoreItems(ctx context.Context, s *session.Session, now []inventory.Item) error {
	puts, gone := inventory.Diff(now, p.Items)
	changes := slices.Concat(puts, gone)
	refusals, err := s.Control().PutItems(ctx, changes)
	for n, refusal := range refusals {
		if key := linkmeta.Key(changes[n].Kind, changes[n].Name); refusal != nil {
			s.Fail("", fmt.Errorf("the rehearsal's change of %s stays: %w", key, refusal))
		} else if changes[n].Name != "" {
			s.Note("the rehearsal's change of %s is undone", key)
		}
	}
	return err
}

func (p savepoint) restoreGroups(ctx context.Context, s *session.Session, now map[string]savedGroup, evict bool) error {
	view := s.View()
	own := func(topic string) bool {
		_, exists := view.Topic(topic)
		m := view.Mirrors[topic]
		return exists && (m.Link != s.Link.Name || m.State == linkapi.Promoted)
	}
	copied := func(topic string) bool { return view.Mirrors[topic].Link == s.Link.Name && !own(topic) }
	return cmp.Or(cluster.Concurrently(planGroupResets(p.Groups, now, copied, own), func(g groupReset) (err error) {
		if evict {
			g.RemoveMembers(ctx, s.Local.Client)
		}
		if g.recreate {
			_, err = s.Local.Admin.DeleteGroup(ctx, g.Name)
		}
		if err == nil && len(g.Offsets) > 0 {
			err = g.Commit(ctx, s.Local.Client)
		}
		if err != nil {
			return fmt.Errorf("reset group %s: %w; stop the rehearsal's clients, and run this again", g.Name, err)
		}
		return nil
	})...)
}

// groupReset gives a group its offsets. With recreate, the group's other offsets are deleted.
type groupReset struct {
	coordinated.Group
	recreate bool
}

// planGroupResets takes the offsets of copied topics back, and keeps those of the standby's own.
func planGroupResets(saved, now map[string]savedGroup, copied, own func(topic string) bool) (resets []groupReset) {
	of := func(g savedGroup, wanted func(string) bool) []coordinated.Offset {
		return slices.DeleteFunc(slices.Clone(g.Offsets), func(o coordinated.Offset) bool { return !wanted(o.Topic) })
	}
	all := maps.Collect(maps.All(now))
	maps.Copy(all, saved)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		before, existed := saved[name]
		g, exists := now[name]
		want, kept := of(before, copied), of(g, own)
		// Members, and a share group's acknowledgements, may be ahead of the offsets.
		moved := !slices.Equal(want, of(g, copied)) || len(want) > 0 && (g.Active || g.Share)
		if !before.Active && (moved || !existed && len(kept) == 0) {
			resets = append(resets, groupReset{coordinated.Group{Name: name, Share: all[name].Share, Offsets: slices.Concat(want, kept)}, exists})
		}
	}
	return resets
}
