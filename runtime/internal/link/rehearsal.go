package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// A rehearsal is a cut-over of the topics alone. It begins no generation, so no notice can fence the
// primary, and it leaves no offset gap, so a topic that nobody writes to can go on as a mirror.
//
// Invariants: a Rehearsing link has a savepoint, the fence is set only while the link is Rehearsing,
// and its topics are writable only under the fence. Every step can be repeated.

// rehearsing returns an error that describes the rehearsal of l, or nil if it has none.
func rehearsing(l linkmeta.Link) error {
	if l.State != linkapi.Rehearsing {
		return nil
	}
	return fmt.Errorf("this standby is in a rehearsal: it copies nothing, runs no topologies, and will discard what clients write; "+
		"end that with sluice link resume %s, or with sluice link failover %[1]s if the primary is lost", l.Name)
}

// beginRehearsal does what must come before a topic is writable.
func beginRehearsal(ctx context.Context, s *session) error {
	ending := func(m mirror) bool { return m.Rehearsal }
	switch fence := s.view().Fence(); {
	case s.link.State == linkapi.Rehearsing && slices.ContainsFunc(s.mirrors(linkapi.Mirroring, linkapi.Frozen), ending):
		return errors.New("the last rehearsal has not finished ending; run sluice link resume first")
	case fence.Set() && (fence.By != linkapi.RehearsalKind || s.link.State != linkapi.Rehearsing):
		return errors.New(fence.String())
	case s.link.State == linkapi.Mirroring, s.link.State == linkapi.Paused:
		if err := cmp.Or(s.control().Enable(ctx, controller.FeatureRecovery), advanceCutover(ctx, s)); err != nil {
			return err
		}
		if err := storeSavepoint(ctx, s); err != nil {
			return err
		}
		s.link.State = linkapi.Rehearsing
		if err := s.save(ctx, s.followedSource().Change(s.link.Name)); err != nil {
			return err
		}
	case s.link.State != linkapi.Rehearsing:
		return fmt.Errorf("link %s is %s, so there is no failover to rehearse", s.link.Name, s.link.State)
	}
	for _, key := range planTakeover(s.link, copiedItems(s), s.view().items()).conflicts {
		s.fail("", fmt.Errorf("the source's %s would not be taken over: this cluster has its own", key))
	}
	s.noteKept(copiedItems(s))
	return s.control().SetFence(ctx, lineage.Fence{Kind: lineage.Rehearsal, By: linkapi.RehearsalKind, Why: rehearsing(s.link).Error()})
}

// rehearsed corrects m, which a cut-over has just moved on from before, for a rehearsal that runs or
// is being replaced. Ends stay those of the copy, and Next is where the records of test clients begin.
func (m mirror) rehearsed(before mirror, running bool, reports map[partition.ID]replicaReport) mirror {
	if before.Rehearsal {
		m.Ends, m.Stable = before.Ends, before.Stable
	}
	m.Rehearsal = running
	if !running {
		return m
	}
	m.Generation, m.Starts, m.Next = before.Generation, before.Starts, nil
	if m.State == linkapi.Promoted {
		for _, id := range partitionsOf(m) {
			m.Next = append(m.Next, reports[id].End)
		}
	}
	return m
}

// undoRehearsal freezes the rehearsed topics, and takes all but their records back to the savepoint.
// It does not need the source. It waits for test consumers to leave their groups, unless it may evict them.
func undoRehearsal(ctx context.Context, s *session, evict bool) ([]mirror, map[partition.ID]replicaReport, error) {
	s.progress("discarding what the rehearsal has changed; its consumers must have stopped")
	if err := retry(ctx, cutoverWait, func() error { return advanceCutover(ctx, s) }); err != nil {
		return nil, nil, err
	}
	reports, err := freeze(ctx, s, slices.DeleteFunc(s.mirrors(), func(m mirror) bool { return !m.Rehearsal }))
	if err == nil {
		err = restoreSavepoint(ctx, s, evict)
	}
	return s.mirrors(linkapi.Frozen), reports, err
}

// liftRehearsal makes frozen topics mirrors again, and lifts the fence.
func liftRehearsal(ctx context.Context, s *session, mirrors []mirror) error {
	var changes []controller.ObjectChange
	for _, m := range mirrors {
		m.State = linkapi.Mirroring
		changes = append(changes, m.Change())
	}
	if err := s.put(ctx, changes...); err != nil || s.view().Fence().By != linkapi.RehearsalKind {
		return err
	}
	return s.control().SetFence(ctx, lineage.Fence{})
}

// abandonRehearsal prepares a real failover. Cuts hide the records of test clients.
func abandonRehearsal(ctx context.Context, s *session) error {
	mirrors, reports, err := undoRehearsal(ctx, s, true)
	if err != nil {
		return err
	}
	for n, m := range mirrors {
		mirrors[n].Cuts = map[int32][]linkapi.Cut{}
		for _, id := range partitionsOf(m) {
			r := reports[id]
			f := fork{start: r.Start, branch: offsetAt(m.Next, id.Index), end: r.End, epoch: r.Epoch}
			if cuts := f.cutsAfter(m.Cuts[id.Index]); len(cuts) > 0 {
				mirrors[n].Cuts[id.Index] = cuts
			}
		}
	}
	s.note("the rehearsal is ended, and what its clients wrote is discarded")
	return liftRehearsal(ctx, s, mirrors)
}

// endRehearsal makes the cluster a standby again. A topic that was written is copied again, since
// the source needs those offsets.
func endRehearsal(ctx context.Context, s *session, acceptSource bool) (r linkapi.LinkResult, err error) {
	mirrors, reports, err := undoRehearsal(ctx, s, false)
	if err != nil {
		return r, err
	}
	var written, intact []mirror
	for _, m := range mirrors {
		if slices.ContainsFunc(partitionsOf(m), func(id partition.ID) bool { return reports[id].End != offsetAt(m.Ends, id.Index) }) {
			written = append(written, m)
			continue
		}
		m.Rehearsal, m.Failover, m.Gap, m.Sized = false, false, 0, nil
		m.Ends, m.Stable, m.Next = nil, nil, nil
		intact = append(intact, m)
	}
	f := &failback{s: s}
	if err := f.dropWritten(ctx, written, acceptSource); err != nil {
		return r, fmt.Errorf("the topics are read-only, but the rehearsal cannot end: %w; run this again, or keep this copy with sluice link failover", err)
	}
	if err := liftRehearsal(ctx, s, intact); err != nil {
		return r, err
	}
	s.syncOf(s.link.Name).reset()
	s.link.State, s.link.KeepTopologies = linkapi.Mirroring, false
	if err = s.save(ctx); err == nil && len(f.recopied) > 0 {
		err = f.awaitTopics(ctx)
	}
	r.Summary = fmt.Sprintf("the rehearsal is ended, and link %s is mirroring; sluice link verify %[1]s passes once it has caught up", s.link.Name)
	return r, err
}

// dropWritten deletes topics, unless this may be their only copy.
func (f *failback) dropWritten(ctx context.Context, written []mirror, acceptSource bool) (err error) {
	s := f.s
	if len(written) == 0 {
		return nil
	}
	f.source.known, err = s.readSource(ctx)
	if err = cmp.Or(err, unusable(s.export)); err != nil {
		return err
	}
	if err := checkSourceHas(ctx, s, f.source.known, written); err != nil && !acceptSource {
		return fmt.Errorf("%w (--accept-source discards what only this standby has)", err)
	}
	source := s.followedSource()
	source.Point = time.Time{} // until the topics are back
	s.syncOf(s.link.Name).reset()
	if err := s.storeSource(ctx, source); err != nil {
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
func checkSourceHas(ctx context.Context, s *session, topics map[string]sourceTopic, mirrors []mirror) error {
	if doubtAbout(s.followedSource(), s.export).records {
		return errors.New("the source was restored, and may be older than this standby")
	}
	for _, m := range mirrors {
		if m.checkIn(topics) != nil {
			return fmt.Errorf("topic %s was deleted, recreated or scaled down at the source", m.Topic)
		}
	}
	ends, err := s.source.listAll(ctx, highWatermark, partitionsOf(mirrors...))
	for id, end := range ends {
		if end < offsetAt(s.view().mirrors[id.Topic].Ends, id.Index) {
			return fmt.Errorf("the source has lost records of %s", id)
		}
	}
	return atSource("list offsets", err)
}
