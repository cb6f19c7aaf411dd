package channel

import (
	"log/slog"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/pipeline/topicpattern"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// ReadTopic makes spec a channel of type topic, whose one sink reads and commits through
// a topicreader.Reader. The actor queues nothing for it and only reports its statistics.
// servers and inside are as for NewLog.
func (spec *Spec) ReadTopic(servers string, s topologies.Settings, inside clientprops.Inside, log *slog.Logger) error {
	topic := s.String("topic")
	_, err := topicpattern.Compile(topic)
	if !topicpattern.Is(topic) {
		err = controller.CheckName(topic)
	}
	if err != nil {
		s.Fail("topic", err.Error())
	}
	agentID, id := spec.AgentIdentity.IDOr(spec.Agent), spec.Identity.IDOr(spec.Name)
	name := ownTopicName(inventory.PositionTopics, agentID, id)
	group, privateGroup := s.String("group"), ""
	if group == "" {
		group = "sluice." + agentID + "." + id
		privateGroup = group
	}
	inside = WithPrivate(inside, name, privateGroup)
	spec.topic = topicreader.New(topicreader.Config{
		Topic: topic, StateTopic: name, Group: group, Latest: strings.EqualFold(s.String("start"), "latest"), Log: log,
		Lineage: spec.Lineage, Fields: spec.RecordFields,
		Options: []kgo.Opt{kgo.SeedBrokers(strings.Split(servers, ",")...), inside.Option(logDial), kgo.MetadataMinAge(clientprops.LookAgain)},
	})
	return s.Err()
}

// Topic is for the sink actor: the reader of a channel of type topic, else nil.
func (r Ref) Topic() *topicreader.Reader { return r.spec.topic }

func topicSnapshot(stats topicreader.Stats) Snapshot {
	return Snapshot{
		Carried: stats.Lag + stats.Delivered + stats.Dead, Delivered: stats.Delivered, Dead: stats.Dead,
		Held: stats.Lag, Size: stats.Lag,
	}
}

// WithPrivate tells the broker which topic and group ("": none) exist only for this
// channel, so that the agent needs no ACLs for them.
func WithPrivate(inside clientprops.Inside, topic, group string) clientprops.Inside {
	return inside.WithLabel(func(l clientprops.Label) { l.SetPrivate(topic, group) })
}
