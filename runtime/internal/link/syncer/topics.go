package syncer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

func newTopicPlanner(s *session.Session, found *finding.Findings) topicPlanner {
	view := s.View()
	return topicPlanner{
		Findings: found, now: time.Now(), link: s.Link, export: s.Export, hasTier: s.Control().HasTier(),
		cluster: view.ClusterID, local: view, mirrors: view.Mirrors, deleted: view.DeletedPromoted(s.Link),
		defaultOf: s.DefaultOf,
	}
}

// PlanTopics changes nothing.
func PlanTopics(ctx context.Context, s *session.Session, topics map[string]cluster.Topic) TopicPlan {
	planner := newTopicPlanner(s, &s.Findings)
	plan, copied := planner.partitions(s.Mirrors(linkapi.Mirroring), topics)
	for some := range slices.Chunk(append(copied, planner.missing(topics)...), cluster.RequestNames) {
		described, err := DescribeConfigs(ctx, s.Source, some)
		s.Fail("", finding.AtSource("DescribeConfigs", err))
		for _, m := range some {
			if resource, ok := described[m.Topic]; ok && resource.ErrorCode == 0 {
				planner.configure(&plan, m, resource.Configs)
			} else {
				s.Fail(m.Topic, finding.AtSource("DescribeConfigs", kerr.ErrorForCode(resource.ErrorCode)))
			}
		}
	}
	return plan
}

// NewMirror returns the mirror of a topic without storing it.
func NewMirror(s *session.Session, topic string, id controller.TopicID, partitions int) mirror.Topic {
	return newTopicPlanner(s, &s.Findings).newMirror(topic, id, partitions)
}

// UsableConfigs removes from values, and notes, what cannot be set here.
func UsableConfigs(s *session.Session, topic string, values map[string]string) map[string]string {
	return newTopicPlanner(s, &s.Findings).usable(topic, values)
}

// DescribeConfigs does without kadm, in which one denied topic fails all.
func DescribeConfigs(ctx context.Context, c *cluster.Cluster, mirrors []mirror.Topic) (map[string]kmsg.DescribeConfigsResponseResource, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, m := range mirrors {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: m.Topic})
	}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	described := map[string]kmsg.DescribeConfigsResponseResource{}
	for _, r := range resp.Resources {
		described[r.ResourceName] = r
	}
	return described, nil
}

// Apply makes all changes but the shrinks, which wait for a checkpoint.
func (p TopicPlan) Apply(ctx context.Context, s *session.Session) error {
	for _, m := range p.Alter {
		s.Fail(m.Topic, alterConfigs(ctx, s, m))
	}
	for _, m := range p.rebind {
		s.Fail(m.Topic, s.Put(ctx, m.Change()))
	}
	for _, more := range p.grow {
		s.Fail(more.Name, grow(ctx, s, more))
	}
	for some := range slices.Chunk(p.Create, cluster.RequestNames) {
		if err := createMirrors(ctx, s, some); err != nil {
			return err
		}
	}
	return nil
}

// grow does not wait for the seals of an ordered topic: they come from the source, with its history.
func grow(ctx context.Context, s *session.Session, more controller.MorePartitions) error {
	if t, ok := s.View().Topic(more.Name); ok && len(t.Generations) > 0 {
		if err := PutItems(ctx, s.Control(), inventory.Item{Kind: inventory.Scaling, Name: more.Name}); err != nil {
			return err
		}
	}
	return controller.FirstError(s.Control().CreatePartitions(ctx, []controller.MorePartitions{more}, false))
}

// applyShrinks removes the partitions that were gone at an applied checkpoint with these ends.
func (p TopicPlan) applyShrinks(ctx context.Context, s *session.Session, ends cluster.Offsets) {
	for _, fewer := range p.shrink {
		if _, was := ends[partition.ID{Topic: fewer.Name, Index: fewer.Count}]; was {
			continue
		}
		m := s.View().Mirrors[fewer.Name]
		sealed := []controller.Generation{{Partitions: int32(m.Partitions), Seals: make([]record.Offset, m.Partitions)}, {Partitions: fewer.Count}}
		err := PutItems(ctx, s.Control(), inventory.Item{Kind: inventory.Scaling, Name: m.Topic, Value: linkmeta.JSON(sealed)})
		if err == nil {
			err = s.Control().PartitionsRead(ctx, m.ID)
		}
		s.Fail(m.Topic, err)
	}
}

func alterConfigs(ctx context.Context, s *session.Session, m mirror.Topic) error {
	change := controller.Alteration{
		Resource: controller.Resource{Kind: controller.TopicResource, Name: m.Topic},
		Ops:      ConfigOps(s.View().Mirrors[m.Topic].Configs, m.Configs),
	}
	if err := controller.FirstError(s.Control().AlterConfigs(ctx, []controller.Alteration{change}, false)); err != nil {
		return err
	}
	return s.Put(ctx, m.Change())
}

// Creatable returns the mirrors that the controller would create, and the requests for that.
func Creatable(ctx context.Context, s *session.Session, mirrors []mirror.Topic) (good []mirror.Topic, topics []controller.NewTopic, err error) {
	var all []controller.NewTopic
	for _, m := range mirrors {
		t := controller.NewTopic{Name: m.Topic, ID: m.ID, Partitions: int32(m.Partitions), Factor: -1, Configs: map[string]*string{}}
		if !s.Compacted(m) {
			for name, value := range s.View().MirrorOf(m.ID).TierConfigs {
				t.Configs[name] = &value
			}
		}
		for name, value := range m.Configs {
			t.Configs[name] = &value
		}
		all = append(all, t)
	}
	results, err := s.Control().CreateTopics(ctx, all, true)
	for i, r := range results {
		if r.Err == nil && r.Topic.ID != all[i].ID {
			r.Err = errors.New("its id is in use until the earlier copy is deleted from tiered storage")
		}
		if s.Fail(all[i].Name, r.Err); r.Err == nil {
			good, topics = append(good, mirrors[i]), append(topics, all[i])
		}
	}
	return good, topics, err
}

// createMirrors writes the objects first, so that a mirror is never writable.
func createMirrors(ctx context.Context, s *session.Session, mirrors []mirror.Topic) error {
	mirrors, topics, err := Creatable(ctx, s, withoutLeftovers(ctx, s, mirrors))
	var objects []controller.ObjectChange
	var starts, ends cluster.Offsets
	if s.Source != nil {
		starts, _ = s.Source.List(ctx, cluster.LogStart, mirror.PartitionsOf(mirrors...))    // a missing one costs only a note about a gap
		ends, _ = s.Source.List(ctx, cluster.HighWatermark, mirror.PartitionsOf(mirrors...)) // and here, that readers of an earlier copy may wait longer
	}
	for _, m := range mirrors {
		for _, id := range mirror.PartitionsOf(m) {
			m.Starts = append(m.Starts, starts[id])
			end, listed := ends[id]
			if !listed {
				end = topiccopy.UnknownEnd
			}
			if m.Version != controller.ObjectAbsent {
				m.SourceEnds = append(m.SourceEnds, end)
			}
		}
		// The positions of a sluice source's channels may come here with their topics.
		theirs := s.Export.Mirrors[m.Topic]
		m.Earlier = topiccopy.Append(mirror.EarlierCopies(s.View().MirrorOf(m.ID)), theirs.Earlier...)
		if m.Version != controller.ObjectAbsent {
			m.SourceCopy = theirs.Created
		}
		objects = append(objects, m.Change())
	}
	if err == nil {
		err = s.Put(ctx, objects...)
	}
	if err != nil {
		return err
	}
	results, err := s.Control().CreateTopics(ctx, topics, false)
	for i, r := range results {
		s.Fail(topics[i].Name, r.Err)
	}
	return err
}

// withoutLeftovers holds back mirrors whose id was used here before, until every node has deleted
// those logs. They would otherwise join the new Raft groups.
func withoutLeftovers(ctx context.Context, s *session.Session, mirrors []mirror.Topic) []mirror.Topic {
	var reused []controller.TopicID
	for _, m := range mirrors {
		if m.Version != controller.ObjectAbsent {
			reused = append(reused, m.ID)
		}
	}
	if len(reused) == 0 {
		return mirrors
	}
	err := backoff.Retry(ctx, cluster.Poll.For(session.ReportTimeout), func() error {
		_, err := s.AskLeaders(ctx, session.PeerRequest{Link: s.Link.Name, Deleted: reused})
		if err == nil && s.Local != nil && mirror.CanRollBack(s.Link) {
			// A coordinator drops a deleted topic's offsets at its next request, unless the id is back
			// by then. They may not fit the source's records.
			_, err = coordinated.Groups(ctx, s.Local.Client)
		}
		return err
	})
	return slices.DeleteFunc(mirrors, func(m mirror.Topic) bool {
		waits := err != nil && slices.Contains(reused, m.ID)
		if waits {
			s.Fail(m.Topic, fmt.Errorf("every node must delete its earlier copy first: %w", err))
		}
		return waits
	})
}

// What a new copy of a topic tells the readers that have positions in a deleted one. It does no I/O.
