package link

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/topologies/configs"
)

// requestNames bounds the topics or groups of one request.
const requestNames = 500

// inherited configs are copied also where the source's brokers set them: they decide what is kept
// and accepted.
var inherited = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms",
	"max.message.bytes", "message.timestamp.type", "compression.type",
}

var errExists = errors.New("a topic of this name exists here, and is left alone; delete it, or leave it out with --exclude")

// topicPlan is what makes this cluster's mirrors match the source's topics.
type topicPlan struct {
	create []mirror
	grow   []controller.MorePartitions
	alter  []mirror // with their new Configs
}

// planTopics changes nothing.
func planTopics(ctx context.Context, s *session, topics map[string]sourceTopic) (plan topicPlan) {
	var copied []mirror
	for _, m := range s.mirrors(linkapi.Mirroring) {
		if err := m.checkIn(topics); err != nil {
			s.fail(m.Topic, err)
			continue
		}
		if count := len(topics[m.Topic].routes); count > m.partitions {
			plan.grow = append(plan.grow, controller.MorePartitions{Name: m.Topic, Count: int32(count)})
		}
		copied = append(copied, m)
	}
	view := s.view()
	for some := range slices.Chunk(append(copied, missingMirrors(s, topics)...), requestNames) {
		described, err := describeConfigs(ctx, s.source, some)
		s.fail("", atSource("DescribeConfigs", err))
		for _, m := range some {
			resource, ok := described[m.Topic]
			if !ok || resource.ErrorCode != 0 {
				s.fail(m.Topic, atSource("DescribeConfigs", kerr.ErrorForCode(resource.ErrorCode)))
				continue
			}
			before := m.Configs
			m.Configs = usableConfigs(s, m.Topic, sourceConfigs(s, resource.Configs))
			if _, exists := view.mirrors[m.Topic]; !exists {
				plan.create = append(plan.create, m)
			} else if !maps.Equal(before, m.Configs) {
				plan.alter = append(plan.alter, m)
			}
		}
	}
	return plan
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

// missingMirrors returns the wanted topics that can be created here.
func missingMirrors(s *session, topics map[string]sourceTopic) (missing []mirror) {
	wanted := s.topicFilter()
	view := s.view()
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t, theirs := topics[name], s.export.Mirrors[name]
		switch local, exists := view.Topic(name); {
		case !wanted(name), view.mirrors[name].Link == s.link.Name:
		case t.err != nil:
			s.fail(name, atSource("describe the topic", t.err))
		case theirs.State == linkapi.Mirroring && (theirs.Origin == view.ClusterID || exists && local.ID == t.id):
			s.fail(name, errors.New("the source mirrors this topic from here, so the links would form a circle; leave it out with --exclude"))
		case exists && local.ID == t.id && theirs.Origin == view.ClusterID:
			s.fail(name, errors.New("the source took this topic over from here; follow it with sluice link reverse"))
		case exists:
			s.fail(name, errExists)
		default:
			if earlier, _ := linkmeta.FindMirror(view.Image, t.id); earlier.Link != s.link.Name || earlier.State != linkapi.Promoted { // else it was deleted after its promotion
				missing = append(missing, newMirror(s, name, t.id, len(t.routes)))
			}
		}
	}
	return missing
}

func newMirror(s *session, topic string, id controller.TopicID, partitions int) mirror {
	m := linkmeta.Mirror{
		ID: id, MirrorPolicy: linkapi.MirrorPolicy{State: linkapi.Mirroring, Standby: s.link.Standby},
		Link: s.link.Name, Topic: topic, Created: time.Now().UnixMilli(), Origin: s.export.Cluster, Generation: s.export.Mirrors[topic].Generation,
	}
	// Ids that begin with eight zeros are reserved, as for the metadata log.
	if other, taken := s.view().TopicByID(id); [8]byte(id[:]) == [8]byte{} || taken && other.Name != topic {
		_, _ = rand.Read(m.ID[:]) // it never fails
		m.OwnID = true
	}
	earlier, _ := linkmeta.FindMirror(s.view().Image, m.ID)
	m.Version = earlier.Version
	return mirror{m, partitions}
}

// sourceConfigs picks what is set on the topic, and inherited values that differ from the defaults here.
func sourceConfigs(s *session, described []kmsg.DescribeConfigsResponseResourceConfig) map[string]string {
	values := map[string]string{}
	for _, c := range described {
		if c.Value != nil && (c.Source == kmsg.ConfigSourceDynamicTopicConfig || slices.Contains(inherited, c.Name) && *c.Value != defaultOf(s.Service, c.Name)) {
			values[c.Name] = *c.Value
		}
	}
	return values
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

// usableConfigs removes from values, and notes, what cannot be set here.
func usableConfigs(s *session, topic string, values map[string]string) map[string]string {
	maps.DeleteFunc(values, func(name, value string) bool {
		err := configs.Topic.Check(name, value)
		switch c, _ := configs.Topic.Find(name); {
		case strings.HasPrefix(name, "remote."), strings.HasPrefix(name, "local.retention."), strings.HasSuffix(name, ".throttled.replicas"):
			err = errors.New("it is about the source's own storage")
		case name == "scale":
			err = errors.New("set it after the promotion; a group that has yet to read past a change of the partition count may get keys out of order here")
		case err == nil && c.Passive:
			s.note("%s: config %s is copied, and has no effect here", topic, name)
		}
		if err != nil {
			s.note("%s: config %s is not copied: %s", topic, name, err)
		}
		return err != nil
	})
	return values
}

func (p topicPlan) apply(ctx context.Context, s *session) error {
	for _, more := range p.grow {
		s.fail(more.Name, firstError(s.control().CreatePartitions(ctx, []controller.MorePartitions{more}, false)))
	}
	for _, m := range p.alter {
		s.fail(m.Topic, alterConfigs(ctx, s, m))
	}
	for some := range slices.Chunk(p.create, requestNames) {
		if err := createMirrors(ctx, s, some); err != nil {
			return err
		}
	}
	return nil
}

// alterConfigs applies only what has changed at the source, so that configs set here stay.
func alterConfigs(ctx context.Context, s *session, m mirror) error {
	before, change := s.view().mirrors[m.Topic].Configs, controller.Alteration{Resource: controller.Resource{Kind: controller.TopicResource, Name: m.Topic}}
	for name, value := range m.Configs {
		if old, had := before[name]; !had || old != value {
			change.Ops = append(change.Ops, controller.ConfigOp{Name: name, Op: controller.Set, Value: &value})
		}
	}
	for name := range before {
		if _, stays := m.Configs[name]; !stays {
			change.Ops = append(change.Ops, controller.ConfigOp{Name: name, Op: controller.Delete})
		}
	}
	if err := firstError(s.control().AlterConfigs(ctx, []controller.Alteration{change}, false)); err != nil {
		return err
	}
	return s.put(ctx, m.Change())
}

// creatable returns the mirrors that the controller would create, and the requests for that.
func creatable(ctx context.Context, s *session, mirrors []mirror) (good []mirror, topics []controller.NewTopic, err error) {
	var all []controller.NewTopic
	for _, m := range mirrors {
		t := controller.NewTopic{Name: m.Topic, ID: m.ID, Partitions: int32(m.partitions), Factor: -1, Configs: map[string]*string{}}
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
	var starts offsets
	if s.source != nil {
		starts, _ = s.source.list(ctx, logStart, partitionsOf(mirrors...)) // a missing one costs only a note about a gap
	}
	for _, m := range mirrors {
		for _, id := range partitionsOf(m) {
			m.Starts = append(m.Starts, starts[id])
		}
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

func firstError(results []controller.Result, err error) error {
	for _, r := range results {
		if r.Err != nil {
			return r.Err
		}
	}
	return err
}
