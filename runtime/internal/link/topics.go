package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/topiccopy"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/topologies/configs"
)

// requestNames bounds the topics or groups of one request.
const requestNames = 500

func (s *session) topicPlanner(found *findings) topicPlanner {
	view := s.view()
	return topicPlanner{
		findings: found, now: time.Now(), link: s.link, export: s.export, hasTier: s.control().HasTier(),
		cluster: view.ClusterID, local: view, mirrors: view.mirrors, deleted: view.deletedPromoted(s.link),
		defaultOf: func(name string) string { return defaultOf(s.Service, name) },
	}
}

func (v *view) mirrorOf(id controller.TopicID) linkmeta.Mirror {
	m, _ := linkmeta.FindMirror(v.Image, id)
	return m
}

// planTopics changes nothing.
func planTopics(ctx context.Context, s *session, topics map[string]sourceTopic) topicPlan {
	planner := s.topicPlanner(&s.findings)
	plan, copied := planner.partitions(s.mirrors(linkapi.Mirroring), topics)
	for some := range slices.Chunk(append(copied, planner.missing(topics)...), requestNames) {
		described, err := describeConfigs(ctx, s.source, some)
		s.fail("", atSource("DescribeConfigs", err))
		for _, m := range some {
			if resource, ok := described[m.Topic]; ok && resource.ErrorCode == 0 {
				planner.configure(&plan, m, resource.Configs)
			} else {
				s.fail(m.Topic, atSource("DescribeConfigs", kerr.ErrorForCode(resource.ErrorCode)))
			}
		}
	}
	return plan
}

func newMirror(s *session, topic string, id controller.TopicID, partitions int) mirror {
	return s.topicPlanner(&s.findings).newMirror(topic, id, partitions)
}

func usableConfigs(s *session, topic string, values map[string]string) map[string]string {
	return s.topicPlanner(&s.findings).usable(topic, values)
}

// describeConfigs does without kadm, in which one denied topic fails all.
func describeConfigs(ctx context.Context, c *cluster, mirrors []mirror) (map[string]kmsg.DescribeConfigsResponseResource, error) {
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

// config is the value that the topic has at the source.
func (m mirror) config(s *Service, name string) string {
	return cmp.Or(m.Configs[name], defaultOf(s, name))
}

func (m mirror) compacted(s *Service) bool {
	return strings.Contains(m.config(s, "cleanup.policy"), "compact")
}

func defaultOf(s *Service, name string) string {
	c, _ := configs.Topic.Find(name)
	return s.view().Values(controller.Resource{Kind: controller.TopicResource}, c, s.Broker().Node(), s.Broker().Settings().Configs)[0].Text
}

func (p topicPlan) apply(ctx context.Context, s *session) error {
	for _, m := range p.alter {
		s.fail(m.Topic, alterConfigs(ctx, s, m))
	}
	for _, m := range p.rebind {
		s.fail(m.Topic, s.put(ctx, m.Change()))
	}
	for _, more := range p.grow {
		s.fail(more.Name, grow(ctx, s, more))
	}
	for some := range slices.Chunk(p.create, requestNames) {
		if err := createMirrors(ctx, s, some); err != nil {
			return err
		}
	}
	return nil
}

// grow does not wait for the seals of an ordered topic: they come from the source, with its history.
func grow(ctx context.Context, s *session, more controller.MorePartitions) error {
	if t, ok := s.view().Topic(more.Name); ok && len(t.Generations) > 0 {
		if err := putItem(ctx, s.control(), inventory.Item{Kind: inventory.Scaling, Name: more.Name}); err != nil {
			return err
		}
	}
	return controller.FirstError(s.control().CreatePartitions(ctx, []controller.MorePartitions{more}, false))
}

// applyShrinks removes the partitions that were gone at an applied checkpoint with these ends.
func (p topicPlan) applyShrinks(ctx context.Context, s *session, ends offsets) {
	for _, fewer := range p.shrink {
		if _, was := ends[partition.ID{Topic: fewer.Name, Index: fewer.Count}]; was {
			continue
		}
		m := s.view().mirrors[fewer.Name]
		sealed := []controller.Generation{{Partitions: int32(m.partitions), Seals: make([]record.Offset, m.partitions)}, {Partitions: fewer.Count}}
		err := putItem(ctx, s.control(), inventory.Item{Kind: inventory.Scaling, Name: m.Topic, Value: linkmeta.JSON(sealed)})
		if err == nil {
			err = s.control().PartitionsRead(ctx, m.ID)
		}
		s.fail(m.Topic, err)
	}
}

func alterConfigs(ctx context.Context, s *session, m mirror) error {
	change := controller.Alteration{
		Resource: controller.Resource{Kind: controller.TopicResource, Name: m.Topic},
		Ops:      configOps(s.view().mirrors[m.Topic].Configs, m.Configs),
	}
	if err := controller.FirstError(s.control().AlterConfigs(ctx, []controller.Alteration{change}, false)); err != nil {
		return err
	}
	return s.put(ctx, m.Change())
}

// creatable returns the mirrors that the controller would create, and the requests for that.
func creatable(ctx context.Context, s *session, mirrors []mirror) (good []mirror, topics []controller.NewTopic, err error) {
	var all []controller.NewTopic
	for _, m := range mirrors {
		t := controller.NewTopic{Name: m.Topic, ID: m.ID, Partitions: int32(m.partitions), Factor: -1, Configs: map[string]*string{}}
		if !m.compacted(s.Service) {
			for name, value := range s.view().mirrorOf(m.ID).TierConfigs {
				t.Configs[name] = &value
			}
		}
		for name, value := range m.Configs {
			t.Configs[name] = &value
		}
		all = append(all, t)
	}
	results, err := s.control().CreateTopics(ctx, all, true)
	for i, r := range results {
		if r.Err == nil && r.Topic.ID != all[i].ID {
			r.Err = errors.New("its id is in use until the earlier copy is deleted from tiered storage")
		}
		if s.fail(all[i].Name, r.Err); r.Err == nil {
			good, topics = append(good, mirrors[i]), append(topics, all[i])
		}
	}
	return good, topics, err
}

// createMirrors writes the objects first, so that a mirror is never writable.
func createMirrors(ctx context.Context, s *session, mirrors []mirror) error {
	mirrors, topics, err := creatable(ctx, s, withoutLeftovers(ctx, s, mirrors))
	var objects []controller.ObjectChange
	var starts, ends offsets
	if s.source != nil {
		starts, _ = s.source.list(ctx, logStart, partitionsOf(mirrors...))    // a missing one costs only a note about a gap
		ends, _ = s.source.list(ctx, highWatermark, partitionsOf(mirrors...)) // and here, that readers of an earlier copy may wait longer
	}
	for _, m := range mirrors {
		for _, id := range partitionsOf(m) {
			m.Starts = append(m.Starts, starts[id])
			if end, ok := ends[id]; ok && m.Version != controller.ObjectAbsent && len(m.SourceEnds) == int(id.Index) {
				m.SourceEnds = append(m.SourceEnds, end)
			}
		}
		// The positions of a sluice source's channels may come here with their topics.
		m.Earlier = topiccopy.Append(earlierCopies(s.view().mirrorOf(m.ID)), s.export.Mirrors[m.Topic].Earlier...)
		objects = append(objects, m.Change())
	}
	if err == nil {
		err = s.put(ctx, objects...)
	}
	if err != nil {
		return err
	}
	results, err := s.control().CreateTopics(ctx, topics, false)
	for i, r := range results {
		s.fail(topics[i].Name, r.Err)
	}
	return err
}

// withoutLeftovers holds back mirrors whose id was used here before, until every node has deleted
// those logs. They would otherwise join the new Raft groups.
func withoutLeftovers(ctx context.Context, s *session, mirrors []mirror) []mirror {
	var reused []controller.TopicID
	for _, m := range mirrors {
		if m.Version != controller.ObjectAbsent {
			reused = append(reused, m.ID)
		}
	}
	if len(reused) == 0 {
		return mirrors
	}
	err := retry(ctx, reportTimeout, func() error {
		_, err := s.askLeaders(ctx, PeerRequest{Link: s.link.Name, Deleted: reused})
		if err == nil && s.local != nil && canRollBack(s.link) {
			// A coordinator drops a deleted topic's offsets at its next request, unless the id is back
			// by then. They may not fit the source's records.
			_, err = coordinated.Groups(ctx, s.local.Client)
		}
		return err
	})
	return slices.DeleteFunc(mirrors, func(m mirror) bool {
		waits := err != nil && slices.Contains(reused, m.ID)
		if waits {
			s.fail(m.Topic, fmt.Errorf("every node must delete its earlier copy first: %w", err))
		}
		return waits
	})
}
