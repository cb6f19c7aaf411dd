// Package standby changes which cluster is the primary: Failover and its rehearsal, Reverse, with
// which an old primary rejoins, and the notices by which a standby fences it (Notifier, Standbys).
package standby

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/cutover"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

// StatusFunc returns the status of a link.
type StatusFunc func(ctx context.Context, link string) (linkapi.LinkStatus, error)

// Failover makes a link's topics writable without the source, and reports what may be lost.
func Failover(ctx context.Context, s *syncer.Turn, status StatusFunc, q linkapi.LinkRequest) (linkapi.LinkResult, error) {
	if err := checkFailover(ctx, s, q); err != nil {
		return linkapi.LinkResult{}, err
	}
	wanted, _ := linkapi.Filter(q.Topics, nil) // checkFailover has compiled them
	named, _ := mirror.Chosen(s.Mirrors(), q.Topics)
	if err := cutover.UndoRollback(ctx, s.Session, named); err != nil {
		return linkapi.LinkResult{}, err
	}
	if len(q.Topics) > 0 && !q.Rehearse {
		if err := cutover.UndoPrimarysRollback(ctx, s.Session, named); err != nil {
			return linkapi.LinkResult{}, err
		}
	}
	p := s.NewPass()
	if s.Link.State == linkapi.Mirroring || s.Link.State == linkapi.Paused {
		ctx, cancel := context.WithTimeout(ctx, cluster.StepTimeout)
		defer cancel()
		if err := cmp.Or(p.ApplyCheckpoint(ctx), syncer.StartNewGroups(ctx, p, wanted)); err != nil {
			s.Note("the last group offsets are not copied: %s", err)
		}
	}
	if s.Link.State == linkapi.Rehearsing && !q.Rehearse {
		if err := abandonRehearsal(ctx, s); err != nil {
			return linkapi.LinkResult{}, err
		}
		s.Link.State = linkapi.Paused // never stored: the logs still end in the rehearsal's records
	}
	if s.Link.State != linkapi.Stopping {
		s.Link.OffsetGap = q.OffsetGap
	}
	if !q.Rehearse {
		cutover.InvalidateCommits(ctx, s.Session, named)
	}
	before, _ := status(ctx, s.Link.Name) // the fetchers forget the source's ends when they stop
	if q.Rehearse {
		if err := beginRehearsal(ctx, s); err != nil {
			return linkapi.LinkResult{}, err
		}
	}
	suspects := syncer.Suspects(s.View(), s.Link.Name)
	r, err := cutover.Run(ctx, s, q.Topics, true)
	if err == nil && before.State == linkapi.Promoted {
		err = cutover.DeployRefused(ctx, s.Session)
	}
	if err != nil {
		return r, err
	}
	session.AddRecorded(&s.Findings, s.View(), s.Link.Name, wanted)
	view, told := s.View(), p.State.Report().Gaps
	gaps := func(of linkapi.LinkPartition) offsetgap.List { return view.GapsAtSource(told, of) }
	outcome{view.Mirrors, &p.State.Checkpoints, wanted, gaps}.report(&r, before.Partitions)
	if len(r.Partitions) > 0 {
		addEarlierTrouble(p, &r, wanted)
	}
	for _, suspect := range suspects {
		if wanted(suspect.Id.Topic) {
			s.Note("%s: keys that were deleted at the source may be back; delete them again here", suspect.Id)
		}
	}
	if q.Rehearse {
		r.Summary += "; " + cutover.Rehearsing(s.Link).Error()
	}
	return r, nil
}

// checkFailover changes nothing. Only the first failover of a whole standby displaces an owner.
func checkFailover(ctx context.Context, s *syncer.Turn, q linkapi.LinkRequest) error {
	if err := lineage.CheckFixedGap(q.OffsetGap, false); err != nil {
		return fmt.Errorf("%w: %w", finding.ErrInvalid, err)
	}
	switch _, err := mirror.Chosen(s.Mirrors(), q.Topics); {
	case err != nil:
		return err
	case q.Rehearse && q.Force:
		return finding.Invalid("--rehearse leaves the primary alone, and --force stops it; pass only one")
	case q.Rehearse && !s.Link.Standby:
		return finding.Invalid("only a link that was created with --standby can rehearse")
	case q.Rehearse, !s.Link.Standby, cutover.CutOverDecided(s.Session):
		return nil
	case len(q.Topics) > 0:
		s.Note("the primary is not fenced, and this standby no longer copies what it writes to these topics")
		return cutover.Rehearsing(s.Link)
	}
	return checkPrimaryGone(ctx, s, q.Force)
}

// addEarlierTrouble adds to a failover's report what the link could not copy before its point.
func addEarlierTrouble(p *syncer.Pass, r *linkapi.LinkResult, wanted func(topic string) bool) {
	switch source := p.FollowedSource(); {
	case source.Older != nil:
		r.Unknown = append(r.Unknown, "the source had gone back to an earlier state; what it has accepted since may be missing")
	case p.Link.Standby && source.LacksInventory():
		r.Unknown = append(r.Unknown, "the link has not copied the source's broker and group configs, histories, hosts and links")
	}
	for _, problem := range p.State.TopicProblems {
		if !wanted(problem.Topic) {
			continue
		}
		p.Note("%s, before the failover: %s", problem.Topic, problem.Text)
		if p.View().Mirrors[problem.Topic].Link != p.Link.Name {
			r.Lost = append(r.Lost, problem.Topic+": the source's topic, which was not copied")
		}
	}
	r.Lost = finding.Bounded(r.Lost)
}

// outcome is what is known after a failover.
type outcome struct {
	mirrors     map[string]mirror.Topic
	checkpoints *syncer.Checkpoints
	wanted      func(topic string) bool
	sourceGaps  func(linkapi.LinkPartition) offsetgap.List
}

// report fills in r, which has its Point. before are the partitions as they were while they were copied.
func (o outcome) report(r *linkapi.LinkResult, before []linkapi.LinkPartition) {
	var unseen []string
	for _, p := range before {
		m := o.mirrors[p.Topic]
		if !o.wanted(p.Topic) || p.State == linkapi.Promoted || m.State != linkapi.Promoted {
			continue
		}
		p.State = m.State
		p.End = mirror.OffsetAt(m.Ends, p.Partition)
		p.Next = mirror.OffsetAt(m.Next, p.Partition)
		gaps := o.sourceGaps(p)
		p.Lag = mirror.LagOf(p, gaps)
		p.Problem = ""
		r.Partitions = append(r.Partitions, p)

		id := partition.ID{Topic: p.Topic, Index: p.Partition}
		if p.Lag < 0 {
			unseen = append(unseen, id.String())
		} else if p.Lag > 0 && !consistent.HoldsPositions(p.Topic) {
			r.Lost = append(r.Lost, fmt.Sprintf("%s: offsets %d to %d", id, gaps.Past(p.End), gaps.Before(p.SourceEnd)-1))
		}
		if stable := mirror.OffsetAt(m.Stable, p.Partition); stable < p.End {
			r.Lost = append(r.Lost, fmt.Sprintf("%s: the transactions that were open, from offset %d on", id, stable))
		}
	}
	if len(r.Partitions) == 0 {
		return
	}
	r.Lost = finding.Bounded(append(r.Lost, o.neverCreated()...))
	r.MayRepeat = finding.Bounded(o.repeats(r.Partitions))
	if r.Point.IsZero() {
		r.Unknown = append(r.Unknown, "the copy was never known to be whole: any record, offset or setting may be missing")
	} else {
		r.Unknown = append(r.Unknown, "what the source accepted after "+r.Point.Format(time.RFC3339)+" may be missing, and what was consumed after it may repeat")
	}
	if len(unseen) > 0 {
		r.Unknown = append(r.Unknown, "where the source ended in "+finding.Some(unseen))
	}
}

// newest is the last checkpoint that was read, or nil.
func (o outcome) newest() *syncer.Checkpoint {
	if n := len(o.checkpoints.Pending); n > 0 {
		return o.checkpoints.Pending[n-1]
	}
	return o.checkpoints.Applied
}

func (o outcome) neverCreated() (lost []string) {
	for id, end := range cmp.Or(o.newest(), new(syncer.Checkpoint)).Ends {
		if o.wanted(id.Topic) && int(id.Index) >= o.mirrors[id.Topic].Partitions {
			lost = append(lost, fmt.Sprintf("%s: the whole partition, which ended at offset %d", id, end))
		}
	}
	return lost
}

// repeats names the consumers that were further at the source, and all if results may be newer than their offsets.
func (o outcome) repeats(partitions []linkapi.LinkPartition) (list []string) {
	applied := o.checkpoints.Applied
	if applied == nil {
		return []string{"every group and channel: what it has read since the point"}
	}
	moved := slices.ContainsFunc(partitions, func(p linkapi.LinkPartition) bool {
		return !consistent.HoldsPositions(p.Topic) && max(p.End, p.SourceEnd) > applied.Ends[partition.ID{Topic: p.Topic, Index: p.Partition}]
	})
	for _, p := range partitions {
		if consistent.HoldsPositions(p.Topic) && (moved || p.Lag != 0) {
			list = append(list, "the channel of "+p.Topic+": what it has delivered since the point")
		}
	}
	for name, g := range o.newest().Groups {
		for id, theirs := range g.Commits {
			ours := cmp.Or(applied.Groups[name], g.Empty()).Commits[id].Offset
			further := moved || ours < theirs.Offset || g.Protocol == cluster.ShareProtocol // which tells only its start offset
			if o.wanted(id.Topic) && ours < mirror.OffsetAt(o.mirrors[id.Topic].Ends, id.Index) && further {
				list = append(list, fmt.Sprintf("group %s: %s from offset %d on", name, id, ours))
			}
		}
	}
	return list
}
