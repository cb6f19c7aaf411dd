package link

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/offsetgap"
)

func failover(ctx context.Context, s *session, q linkapi.LinkRequest) (linkapi.LinkResult, error) {
	if err := checkFailover(ctx, s, q); err != nil {
		return linkapi.LinkResult{}, err
	}
	wanted, _ := linkapi.Filter(q.Topics, nil) // checkFailover has compiled them
	named, _ := chosen(s.mirrors(), q.Topics)
	if err := undoRollback(ctx, s, named); err != nil {
		return linkapi.LinkResult{}, err
	}
	if len(q.Topics) > 0 && !q.Rehearse {
		if err := undoPrimarysRollback(ctx, s, named); err != nil {
			return linkapi.LinkResult{}, err
		}
	}
	p := s.newPass()
	if s.link.State == linkapi.Mirroring || s.link.State == linkapi.Paused {
		ctx, cancel := context.WithTimeout(ctx, stepTimeout)
		defer cancel()
		if err := cmp.Or(p.applyCheckpoint(ctx), startNewGroups(ctx, p, wanted)); err != nil {
			s.note("the last group offsets are not copied: %s", err)
		}
	}
	if s.link.State == linkapi.Rehearsing && !q.Rehearse {
		if err := abandonRehearsal(ctx, s); err != nil {
			return linkapi.LinkResult{}, err
		}
		s.link.State = linkapi.Paused // never stored: the logs still end in the rehearsal's records
	}
	if s.link.State != linkapi.Stopping {
		s.link.OffsetGap = q.OffsetGap
	}
	if !q.Rehearse {
		invalidateCommits(ctx, s, named)
	}
	before, _ := s.Status(ctx, s.link.Name) // the fetchers forget the source's ends when they stop
	if q.Rehearse {
		if err := beginRehearsal(ctx, s); err != nil {
			return linkapi.LinkResult{}, err
		}
	}
	suspects := s.view().suspects(s.link.Name)
	r, err := cutOver(ctx, s, q.Topics, true)
	if err == nil && before.State == linkapi.Promoted {
		err = deployRefused(ctx, s)
	}
	if err != nil {
		return r, err
	}
	s.addRecorded(s.view(), s.link.Name, wanted)
	view, told := s.view(), p.state.report().gaps
	gaps := func(of linkapi.LinkPartition) offsetgap.List { return view.gapsAtSource(told, of) }
	outcome{view.mirrors, &p.state.checkpoints, wanted, gaps}.report(&r, before.Partitions)
	if len(r.Partitions) > 0 {
		addEarlierTrouble(p, &r, wanted)
	}
	for _, suspect := range suspects {
		if wanted(suspect.id.Topic) {
			s.note("%s: keys that were deleted at the source may be back; delete them again here", suspect.id)
		}
	}
	if q.Rehearse {
		r.Summary += "; " + rehearsing(s.link).Error()
	}
	return r, nil
}

// checkFailover changes nothing. Only the first failover of a whole standby displaces an owner.
func checkFailover(ctx context.Context, s *session, q linkapi.LinkRequest) error {
	if err := lineage.CheckFixedGap(q.OffsetGap, false); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	switch _, err := chosen(s.mirrors(), q.Topics); {
	case err != nil:
		return err
	case q.Rehearse && q.Force:
		return invalid("--rehearse leaves the primary alone, and --force stops it; pass only one")
	case q.Rehearse && !s.link.Standby:
		return invalid("only a link that was created with --standby can rehearse")
	case q.Rehearse, !s.link.Standby, s.cutOverDecided():
		return nil
	case len(q.Topics) > 0:
		s.note("the primary is not fenced, and this standby no longer copies what it writes to these topics")
		return rehearsing(s.link)
	}
	return checkPrimaryGone(ctx, s, q.Force)
}

// addEarlierTrouble adds to a failover's report what the link could not copy before its point.
func addEarlierTrouble(p *pass, r *linkapi.LinkResult, wanted func(topic string) bool) {
	switch source := p.followedSource(); {
	case source.Older != nil:
		r.Unknown = append(r.Unknown, "the source had gone back to an earlier state; what it has accepted since may be missing")
	case p.link.Standby && len(source.Lineage) == 0:
		r.Unknown = append(r.Unknown, "the source's release does not tell its broker and group configs, histories, hosts and links")
	}
	for _, problem := range p.state.topicProblems {
		if !wanted(problem.topic) {
			continue
		}
		p.note("%s, before the failover: %s", problem.topic, problem.text)
		if p.view().mirrors[problem.topic].Link != p.link.Name {
			r.Lost = append(r.Lost, problem.topic+": the source's topic, which was not copied")
		}
	}
	r.Lost = bounded(r.Lost)
}

// startNewGroups puts groups whose first offsets still wait for their records at the log start.
// Without an offset, auto.offset.reset=latest would skip that input.
func startNewGroups(ctx context.Context, p *pass, wanted func(topic string) bool) error {
	pending := p.state.checkpoints.pending
	if len(pending) == 0 {
		return nil
	}
	if err := p.connect(); p.local == nil {
		return err
	}
	ours, err := readGroups(ctx, p.session, p.local, p.mirrors(linkapi.Mirroring))
	if err != nil {
		return err
	}
	fresh := map[string]*group{}
	for name, g := range pending[len(pending)-1].groups {
		for id := range g.commits {
			if wanted(id.Topic) && !ours[name].has(id) {
				fresh[name] = cmp.Or(fresh[name], g.empty())
				fresh[name].commits[id] = commit{offset: p.copied.reports[id].Start}
				p.note("group %s reads %s from its start, as its offsets were still waiting for records", name, id.Topic)
			}
		}
	}
	return copyCommits(ctx, p.session, fresh)
}

// outcome is what is known after a failover.
type outcome struct {
	mirrors     map[string]mirror
	checkpoints *checkpoints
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
		p.End = offsetAt(m.Ends, p.Partition)
		p.Next = offsetAt(m.Next, p.Partition)
		gaps := o.sourceGaps(p)
		p.Lag = lagOf(p, gaps)
		p.Problem = ""
		r.Partitions = append(r.Partitions, p)

		id := partition.ID{Topic: p.Topic, Index: p.Partition}
		if p.Lag < 0 {
			unseen = append(unseen, id.String())
		} else if p.Lag > 0 && !holdsPositions(p.Topic) {
			r.Lost = append(r.Lost, fmt.Sprintf("%s: offsets %d to %d", id, gaps.Past(p.End), gaps.Before(p.SourceEnd)-1))
		}
		if stable := offsetAt(m.Stable, p.Partition); stable < p.End {
			r.Lost = append(r.Lost, fmt.Sprintf("%s: the transactions that were open, from offset %d on", id, stable))
		}
	}
	if len(r.Partitions) == 0 {
		return
	}
	r.Lost = bounded(append(r.Lost, o.neverCreated()...))
	r.MayRepeat = bounded(o.repeats(r.Partitions))
	if r.Point.IsZero() {
		r.Unknown = append(r.Unknown, "the copy was never known to be whole: any record, offset or setting may be missing")
	} else {
		r.Unknown = append(r.Unknown, "what the source accepted after "+r.Point.Format(time.RFC3339)+" may be missing, and what was consumed after it may repeat")
	}
	if len(unseen) > 0 {
		r.Unknown = append(r.Unknown, "where the source ended in "+some(unseen))
	}
}

// newest is the last checkpoint that was read, or nil.
func (o outcome) newest() *checkpoint {
	if n := len(o.checkpoints.pending); n > 0 {
		return o.checkpoints.pending[n-1]
	}
	return o.checkpoints.applied
}

func (o outcome) neverCreated() (lost []string) {
	for id, end := range cmp.Or(o.newest(), new(checkpoint)).Ends {
		if o.wanted(id.Topic) && int(id.Index) >= o.mirrors[id.Topic].partitions {
			lost = append(lost, fmt.Sprintf("%s: the whole partition, which ended at offset %d", id, end))
		}
	}
	return lost
}

// repeats names the consumers that were further at the source, and all if results may be newer than their offsets.
func (o outcome) repeats(partitions []linkapi.LinkPartition) (list []string) {
	applied := o.checkpoints.applied
	if applied == nil {
		return []string{"every group and channel: what it has read since the point"}
	}
	moved := slices.ContainsFunc(partitions, func(p linkapi.LinkPartition) bool {
		return !holdsPositions(p.Topic) && max(p.End, p.SourceEnd) > applied.Ends[partition.ID{Topic: p.Topic, Index: p.Partition}]
	})
	for _, p := range partitions {
		if holdsPositions(p.Topic) && (moved || p.Lag != 0) {
			list = append(list, "the channel of "+p.Topic+": what it has delivered since the point")
		}
	}
	for name, g := range o.newest().groups {
		for id, theirs := range g.commits {
			ours := cmp.Or(applied.groups[name], g.empty()).commits[id].offset
			further := moved || ours < theirs.offset || g.protocol == shareProtocol // which tells only its start offset
			if o.wanted(id.Topic) && ours < offsetAt(o.mirrors[id.Topic].Ends, id.Index) && further {
				list = append(list, fmt.Sprintf("group %s: %s from offset %d on", name, id, ours))
			}
		}
	}
	return list
}
