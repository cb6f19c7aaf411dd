package upload

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
)

var errLogLost = errors.New("it has lost its log, and is offline until it is refilled from the tier")

// tryRefill keeps the cluster unhealthy for as long as the refill takes.
func (j *job) tryRefill(v *metadata.View) {
	j.upkeep.Work.Blocked(cmp.Or(j.upkeep.Err(), errLogLost))
	err := j.env.Restore.RefillLost(j.ctx, v, partition.MirrorRef{Ref: j.ref, Epoch: j.epoch}, &j.unrefilled)
	if err != nil {
		err = fmt.Errorf("%w: %w. If the tier is gone for good, replace it or delete the topic (docs/operate/recover.md#replace-a-lost-tier)", errLogLost, err)
	}
	j.conclude(&j.upkeep, v.State.Current().ID, err)
}

var errUnchecked = errors.New("it was repaired, and is offline until it has been compared with its backup in the tier")

// tryCheckBackup keeps the cluster unhealthy for as long as the check takes.
func (j *job) tryCheckBackup(v *metadata.View) {
	j.upkeep.Work.Blocked(cmp.Or(j.upkeep.Err(), errUnchecked))
	err := j.checkBackup(v)
	if err != nil {
		err = fmt.Errorf("%w: %w", errUnchecked, err)
	}
	j.conclude(&j.upkeep, v.State.Current().ID, err)
}

// checkBackup takes a repaired partition one step towards serving; see partition.RepairedLog.
func (j *job) checkBackup(v *metadata.View) error {
	log := j.log.Repaired()
	leader, err := log.Confirm(j.ctx)
	if err != nil {
		return err
	}
	if j.ref.LogEnd() == 0 {
		_, err := log.Commit(j.ctx, leader.Term, tierstore.Head{Refilling: true})
		return err
	}
	at := peer.Place{Topic: j.ref.TopicID(), Index: j.ref.ID().Index}
	backup, err := j.env.Tier.Find(j.ctx, at.In(j.ref.ID().Topic, true), catalog.IDsOf(v.State.Incarnations))
	if err != nil {
		return err
	}
	hasDropped, err := backup.HasAny(j.ctx, leader.Dropped, log.Next())
	if err != nil {
		return err
	}
	if !hasDropped {
		return log.Unmark()
	}
	j.env.Log.Info("the backup has records that a repair has dropped; copying the partition from there", "partition", j.ref.ID())
	if err = j.discardForBackup(v, backup, leader); !errors.Is(err, tierstore.ErrForked) && !errors.Is(err, partition.ErrNotAlone) {
		return err
	}
	j.env.Log.Warn("the repaired partition cannot be refilled from its backup", "partition", j.ref.ID(), "why", err)
	if err := j.fork(backup.Incarnation()); err != nil {
		return err
	}
	return log.Unmark()
}

// discardForBackup ends the job if it succeeds: the empty log has another leader epoch.
func (j *job) discardForBackup(v *metadata.View, backup tierstore.Recoverable, leader tierstore.Leader) error {
	log, limit := j.log.Repaired(), min(max(j.env.UploadBytes/parallelPartitions, tierstore.MinObjectBytes), tierstore.MaxObjectBytes)
	if err := j.env.Tier.CompleteBackup(j.ctx, backup, backupKeyOf(v, j.ref).identity(), log, leader, limit); err != nil {
		return err
	}
	if err := log.Discard(j.ctx, leader.HighWatermark); err != nil {
		return err
	}
	j.cancel()
	return nil
}

// recoverHead replaces a Head that a repair may have left outdated by the store's. The tier then
// serves all that it has, and the log keeps its later records.
func (j *job) recoverHead(leader tierstore.Leader, found tierstore.Recoverable) error {
	if term := max(found.Term, leader.Head.Term) + 1; leader.Term < term {
		return j.log.RaiseTerm(j.ctx, term)
	}
	hasLast, err := j.log.Has(found.Last)
	if err != nil {
		return err
	}
	j.needSweep(&j.schedule.tier)
	if !continuesHead(leader, found, hasLast) { // the next upload or sweep reports any conflict
		head := leader.Head
		head.Lineage = cmp.Or(head.Lineage, tierstore.Recoverable{}.Head().Lineage)
		_, err := j.log.Commit(j.ctx, leader.Term, head)
		return err
	}
	head := found.Head()
	head.Term, head.Start = leader.Term, max(head.Start, leader.Head.Start)
	if err := j.log.Resume(j.ctx, head); err != nil {
		return err
	}
	j.env.Log.Info("the repaired partition has found its records in the tier", "partition", j.ref.ID(), "first", head.Start, "last", found.End-1)
	return nil
}

// continuesHead reports that found is an intact tier of the leader's log, and no older than its Head.
func continuesHead(leader tierstore.Leader, found tierstore.Recoverable, hasLast bool) bool {
	head := leader.Head
	if !found.Found() || found.Problem != "" || head.Lineage != 0 && head.Lineage != found.Head().Lineage {
		return false
	}
	droppedLast := slices.ContainsFunc(leader.Dropped, func(r tierstore.Range) bool { return r.First < found.Last.End && found.Last.End <= r.End })
	return (hasLast || droppedLast) && found.Next >= max(leader.LocalStart, head.Start, head.End)
}
