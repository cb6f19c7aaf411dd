package link

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/cutover"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

// importStep serves sluice import kafka-logs, which is a link whose client reads files and pushes
// what a source would be asked for. Every step can be repeated.
func importStep(ctx context.Context, s *call, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	step, isNew := q.Import, s.Link.Version == controller.ObjectAbsent
	switch {
	case step == nil:
		return r, finding.Invalid("the request has no import")
	case !isNew && (s.Link.From != "" || s.Link.Cluster != step.Cluster):
		return r, fmt.Errorf("link %s is to another source; finish or delete it first", q.Name)
	case step.Items != nil:
		changes, _ := syncer.PlanItems(s.Session, syncer.RelevantItems(s.Session, step.Items, s.Mirrors()), nil)
		syncer.ApplyItems(ctx, s.Session, changes)
		return r, nil
	case step.Topics != nil:
		return r, importTopics(ctx, s.Turn, q)
	case isNew:
		return r, notFound(q.Name)
	case step.Batches != nil:
		return r, backoff.Retry(ctx, cluster.Poll.For(cluster.RequestTimeout), func() error { return sendToLeader(ctx, s.Session, step.Batches) })
	case !step.Finish:
		return r, importOffsets(ctx, s.Turn, step.Offsets)
	}
	cutover.InvalidateCommits(ctx, s.Session, s.Mirrors())
	if r, err = cutover.Run(ctx, s.Turn, nil, false); err == nil {
		_, err = remove(ctx, s, linkapi.LinkRequest{Name: q.Name})
	}
	return r, err
}

// importTopics creates all of the topics that are missing, or none if one exists.
func importTopics(ctx context.Context, s *syncer.Turn, q linkapi.LinkRequest) error {
	if _, err := linkapi.Filter(q.Topics, q.Exclude); err != nil {
		return finding.Invalid("%s", err)
	}
	var plan syncer.TopicPlan
	for _, m := range s.Mirrors() {
		if !slices.ContainsFunc(q.Import.Topics, func(t linkapi.ImportedTopic) bool { return t.Name == m.Topic && t.Partitions == m.Partitions }) {
			s.Fail(m.Topic, errors.New("an unfinished import has begun it; import it too, or delete it"))
		}
	}
	for _, t := range q.Import.Topics {
		id, err := base64.RawURLEncoding.DecodeString(t.ID)
		switch _, exists := s.View().Topic(t.Name); {
		case err != nil || len(id) != 0 && len(id) != 16 || linkapi.Internal(t.Name) || t.Partitions < 1:
			return finding.Invalid("topic %.250q is internal, or has an invalid id or partition count", t.Name)
		case !exists:
			m := syncer.NewMirror(s.Session, t.Name, controller.TopicID(append(id, make([]byte, 16)...)), t.Partitions)
			m.Configs = syncer.UsableConfigs(s.Session, t.Name, t.Configs)
			plan.Create = append(plan.Create, m)
		case s.View().Mirrors[t.Name].Link != s.Link.Name:
			s.Fail(t.Name, syncer.ExistsHere(t.Name))
		}
	}
	if len(s.Problems) > 0 {
		return nil
	}
	s.Link.State, s.Link.Cluster, s.Link.Topics, s.Link.Exclude = linkapi.Mirroring, q.Import.Cluster, q.Topics, q.Exclude
	if err := syncer.Store(ctx, s); err != nil {
		return err
	}
	return plan.Apply(ctx, s.Session)
}

func sendToLeader(ctx context.Context, s *session.Session, b *linkapi.ImportedBatches) error {
	id := partition.ID{Topic: b.Topic, Index: b.Partition}
	leader, _, _ := s.Broker().Leaders.Leader(id)
	for _, m := range s.Peers.Members() {
		if m.ID == leader && m.Self {
			return appendImported(ctx, s.Node, s.Link.Name, b)
		} else if m.ID == leader {
			_, err := s.Peers.Read(ctx, m, session.PeerRequest{Link: s.Link.Name, Batches: b}.Encode())
			return err
		}
	}
	return fmt.Errorf("partition %s has no leader", id)
}

func appendImported(ctx context.Context, s *session.Node, link string, b *linkapi.ImportedBatches) error {
	ref, err := s.Broker().Catalog.Partition(partition.ID{Topic: b.Topic, Index: b.Partition})
	if err != nil {
		return err
	}
	batches, err := cluster.Split(b.Data)
	if err != nil {
		return err
	}
	if s.View().Mirrors[b.Topic].Link != link {
		return finding.Invalid("topic %.250q is not part of the import", b.Topic)
	}
	_ = partition.MirrorRef{Ref: ref, Epoch: ref.LeaderEpoch()}.RaiseEpoch(ctx, b.Epoch) // the next call tells
	to, next := partition.MirrorRef{Ref: ref, Epoch: ref.LeaderEpoch()}, ref.HighWatermark()
	if err := to.RaiseEpoch(ctx, b.Epoch); err != nil {
		return err
	}
	batches = slices.DeleteFunc(batches, func(b record.Batch) bool { return b.LastOffset() < next })
	if err := to.Copy(ctx, next, batches, record.Offset(b.End)); err != nil {
		return err
	}
	return to.FollowStart(ctx, record.Offset(b.Start))
}

func importOffsets(ctx context.Context, s *syncer.Turn, list []linkapi.ImportedOffset) error {
	groups := map[string]*cluster.Group{}
	for _, o := range list {
		if id := (partition.ID{Topic: o.Topic, Index: o.Partition}); s.View().Mirrors[o.Topic].Link == s.Link.Name {
			if groups[o.Group] == nil {
				groups[o.Group] = (&cluster.Group{Name: o.Group}).Empty()
			}
			groups[o.Group].Commits[id] = cluster.Commit{Offset: o.Offset, Metadata: o.Metadata}
		}
	}
	if err := s.Connect(); err != nil {
		return err
	}
	err := backoff.Retry(ctx, cluster.Poll.For(cluster.RequestTimeout), func() error { return syncer.CopyCommits(ctx, s, groups) })
	for name, g := range groups {
		if g.Refused {
			s.Fail("", fmt.Errorf("group %s has members here; stop them, and run the import again", name))
		}
	}
	return err
}
