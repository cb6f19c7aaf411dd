package link

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/persistence/record"
)

// importStep serves sluice import kafka-logs, which is a link whose client reads files and pushes
// what a source would be asked for. Every step can be repeated.
func importStep(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	step, isNew := q.Import, s.link.Version == controller.ObjectAbsent
	switch {
	case step == nil:
		return r, invalid("the request has no import")
	case !isNew && (s.link.From != "" || s.link.Cluster != step.Cluster):
		return r, fmt.Errorf("link %s is to another source; finish or delete it first", q.Name)
	case step.Items != nil:
		changes, _ := planItems(s, relevantItems(s, step.Items, s.mirrors()), nil)
		applyItems(ctx, s, changes)
		return r, nil
	case step.Topics != nil:
		return r, importTopics(ctx, s, q)
	case isNew:
		return r, notFound(q.Name)
	case step.Batches != nil:
		return r, retry(ctx, requestTimeout, func() error { return sendToLeader(ctx, s, step.Batches) })
	case !step.Finish:
		return r, importOffsets(ctx, s, step.Offsets)
	}
	invalidateCommits(ctx, s, s.mirrors())
	if r, err = cutOver(ctx, s, nil, false); err == nil {
		_, err = remove(ctx, s, linkapi.LinkRequest{Name: q.Name})
	}
	return r, err
}

// importTopics creates all of the topics that are missing, or none if one exists.
func importTopics(ctx context.Context, s *session, q linkapi.LinkRequest) error {
	if _, err := linkapi.Filter(q.Topics, q.Exclude); err != nil {
		return invalid("%s", err)
	}
	var plan topicPlan
	for _, m := range s.mirrors() {
		if !slices.ContainsFunc(q.Import.Topics, func(t linkapi.ImportedTopic) bool { return t.Name == m.Topic && t.Partitions == m.partitions }) {
			s.fail(m.Topic, errors.New("an unfinished import has begun it; import it too, or delete it"))
		}
	}
	for _, t := range q.Import.Topics {
		id, err := base64.RawURLEncoding.DecodeString(t.ID)
		switch _, exists := s.view().Topic(t.Name); {
		case err != nil || len(id) != 0 && len(id) != 16 || linkapi.Internal(t.Name) || t.Partitions < 1:
			return invalid("topic %.250q is internal, or has an invalid id or partition count", t.Name)
		case !exists:
			m := newMirror(s, t.Name, controller.TopicID(append(id, make([]byte, 16)...)), t.Partitions)
			m.Configs = usableConfigs(s, t.Name, t.Configs)
			plan.create = append(plan.create, m)
		case s.view().mirrors[t.Name].Link != s.link.Name:
			s.fail(t.Name, existsHere(t.Name))
		}
	}
	if len(s.problems) > 0 {
		return nil
	}
	s.link.State, s.link.Cluster, s.link.Topics, s.link.Exclude = linkapi.Mirroring, q.Import.Cluster, q.Topics, q.Exclude
	if err := store(ctx, s); err != nil {
		return err
	}
	return plan.apply(ctx, s)
}

func sendToLeader(ctx context.Context, s *session, b *linkapi.ImportedBatches) error {
	id := partition.ID{Topic: b.Topic, Index: b.Partition}
	leader, _, _ := s.Broker().Leaders.Leader(id)
	for _, m := range s.Peers.Members() {
		if m.ID == leader && m.Self {
			return appendImported(ctx, s.Service, s.link.Name, b)
		} else if m.ID == leader {
			_, err := s.Peers.Read(ctx, m, PeerRequest{Link: s.link.Name, Batches: b}.encode())
			return err
		}
	}
	return fmt.Errorf("partition %s has no leader", id)
}

func appendImported(ctx context.Context, s *Service, link string, b *linkapi.ImportedBatches) error {
	ref, err := s.Broker().Catalog.Partition(partition.ID{Topic: b.Topic, Index: b.Partition})
	if err != nil {
		return err
	}
	batches, err := split(b.Data)
	if err != nil {
		return err
	}
	if s.view().mirrors[b.Topic].Link != link {
		return invalid("topic %.250q is not part of the import", b.Topic)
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

func importOffsets(ctx context.Context, s *session, list []linkapi.ImportedOffset) error {
	groups := map[string]*group{}
	for _, o := range list {
		if id := (partition.ID{Topic: o.Topic, Index: o.Partition}); s.view().mirrors[o.Topic].Link == s.link.Name {
			if groups[o.Group] == nil {
				groups[o.Group] = (&group{name: o.Group}).empty()
			}
			groups[o.Group].commits[id] = commit{o.Offset, o.Metadata}
		}
	}
	if err := s.connect(); err != nil {
		return err
	}
	err := retry(ctx, requestTimeout, func() error { return copyCommits(ctx, s, groups) })
	for name, g := range groups {
		if g.refused {
			s.fail("", fmt.Errorf("group %s has members here; stop them, and run the import again", name))
		}
	}
	return err
}
