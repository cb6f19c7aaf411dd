package syncer

import (
	"crypto/rand"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
	"github.com/sluicehq/sluice/topologies/configs"
)

var errExists = errors.New("a topic of this name exists here, and is left alone; delete it, or leave it out with --exclude")

// ExistsHere does not advise deleting the only copy of this cluster's schemas, positions or events.
func ExistsHere(topic string) error {
	if inventory.RoleOf(topic) == inventory.Records {
		return errExists
	}
	return errors.New("a topic of this name exists here, and is left alone: it holds the state of this cluster's registry or topologies. Copy into empty nodes, unless that state may be deleted")
}

// TopicPlan is what makes this cluster's mirrors match the source's topics.
type TopicPlan struct {
	Create       []mirror.Topic
	grow, shrink []controller.MorePartitions
	Alter        []mirror.Topic // with their new Configs
	rebind       []mirror.Topic // with their new Origin
	Lost         []string       // the source does not have them, or not all their partitions
}

// localTopics is the part of this cluster's metadata that a plan depends on.
type localTopics interface {
	Topic(name string) (*controller.Topic, bool)
	TopicByID(controller.TopicID) (*controller.Topic, bool)
	MirrorOf(controller.TopicID) linkmeta.Mirror
}

// topicPlanner makes a TopicPlan, and adds to its findings what cannot be copied. It does no I/O.
type topicPlanner struct {
	*finding.Findings
	now    time.Time
	link   linkmeta.Link
	export linkmeta.Export

	cluster   string // this one's id
	local     localTopics
	mirrors   map[string]mirror.Topic // of all links
	deleted   map[string]bool         // see mirror.View.DeletedPromoted
	hasTier   bool
	defaultOf func(config string) string
}

// partitions plans the counts of partitions, and returns the mirrors that can follow their topics.
func (p topicPlanner) partitions(mirrors []mirror.Topic, topics map[string]cluster.Topic) (plan TopicPlan, copied []mirror.Topic) {
	for _, m := range mirrors {
		has, count := m.Partitions, len(topics[m.Topic].Routes)
		if m.Configs["scale"] == "ordered" { // only such a topic can shrink
			m.Partitions = min(has, count)
		}
		if err := m.CheckIn(topics); err != nil {
			p.Fail(m.Topic, err)
			plan.Lost = append(plan.Lost, m.Topic)
			continue
		}
		switch change := (controller.MorePartitions{Name: m.Topic, Count: int32(count)}); {
		case count > has:
			plan.grow = append(plan.grow, change)
		case count < has:
			plan.shrink = append(plan.shrink, change)
		}
		copied = append(copied, m)
	}
	return plan, copied
}

// missing returns the wanted topics that can be created here.
func (p topicPlanner) missing(topics map[string]cluster.Topic) (missing []mirror.Topic) {
	wanted := session.TopicFilter(p.link)
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t, theirs := topics[name], p.export.Mirrors[name]
		switch local, exists := p.local.Topic(name); {
		case p.mirrors[name].Link == p.link.Name, p.mirrors[name].InheritedBy(p.link), !wanted(name):
		case p.deleted[name]:
			p.Note("%s: it was deleted here after its promotion, so only a new link would copy the source's topic", name)
		case t.Err != nil:
			p.Fail(name, finding.AtSource("describe the topic", t.Err))
		case theirs.State == linkapi.Mirroring && (theirs.Origin == p.cluster || exists && local.ID == t.Id):
			p.Fail(name, errors.New("the source mirrors this topic from here, so the links would form a circle; leave it out with --exclude"))
		case exists && local.ID == t.Id && theirs.Origin == p.cluster:
			p.Fail(name, errors.New("the source took this topic over from here; follow it with sluice link reverse"))
		case exists:
			p.Fail(name, ExistsHere(name))
		default:
			if earlier := p.local.MirrorOf(t.Id); earlier.Link != p.link.Name || earlier.State != linkapi.Promoted { // else it was deleted after its promotion
				missing = append(missing, p.newMirror(name, t.Id, len(t.Routes)))
			}
		}
	}
	return missing
}

func (p topicPlanner) newMirror(topic string, id controller.TopicID, partitions int) mirror.Topic {
	m := linkmeta.Mirror{
		ID: id, MirrorPolicy: linkapi.MirrorPolicy{State: linkapi.Mirroring, Standby: p.link.Standby},
		Link: p.link.Name, Topic: topic, Created: p.now.UnixMilli(), Origin: p.export.Cluster, Generation: p.export.Mirrors[topic].Generation,
	}
	// Ids that begin with eight zeros are reserved, as for the metadata log.
	if other, taken := p.local.TopicByID(id); [8]byte(id[:]) == [8]byte{} || taken && other.Name != topic {
		_, _ = rand.Read(m.ID[:]) // it never fails
		m.OwnID = true
	}
	m.Version = p.local.MirrorOf(m.ID).Version
	return mirror.Topic{Mirror: m, Partitions: partitions}
}

// configure gives m what is set on its topic, and inherited values that differ from the defaults here.
func (p topicPlanner) configure(plan *TopicPlan, m mirror.Topic, described []kmsg.DescribeConfigsResponseResourceConfig) {
	if p.link.Standby {
		described = settings.ForStandby(described)
		theirs := mirror.Topic{Mirror: p.export.Mirrors[m.Topic]}
		m.PromotedBy, m.Inherited, m.RolledBack = theirs.PromotingLink(), theirs.PromotionToInherit(), theirs.RolledBack
	}
	if local, exists := p.local.Topic(m.Topic); exists && !p.link.Standby {
		described = settings.WithoutOverridden(described, local.Configs, p.mirrors[m.Topic].Configs)
	}
	values := settings.OfTopic(described, p.defaultOf)
	m.Configs = p.usable(m.Topic, values)
	m.Origin = p.export.Cluster
	switch before, exists := p.mirrors[m.Topic]; {
	case !exists:
		plan.Create = append(plan.Create, m)
	case !maps.Equal(before.Configs, m.Configs):
		plan.Alter = append(plan.Alter, m)
	case before.Origin != m.Origin, before.PromotedBy != m.PromotedBy, before.RolledBack != m.RolledBack, !reflect.DeepEqual(before.Inherited, m.Inherited):
		plan.rebind = append(plan.rebind, m)
	}
}

// IsTierConfig reports whether a topic config is about tiered storage.
func IsTierConfig(name string) bool {
	return strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local.retention.")
}

// usable removes from values, and notes, what cannot be set here.
func (p topicPlanner) usable(topic string, values map[string]string) map[string]string {
	maps.DeleteFunc(values, func(name, value string) bool {
		err := configs.Topic.Check(name, value)
		switch c, _ := configs.Topic.Find(name); {
		case IsTierConfig(name) && !p.link.Standby, strings.HasSuffix(name, ".throttled.replicas"):
			err = errors.New("it is about the source's own storage")
		case IsTierConfig(name) && !p.hasTier:
			err = errors.New("this cluster has no --tier, and keeps all records on its disks")
		case name == "scale" && !p.link.Standby:
			err = errors.New("set it after the promotion; a group that has yet to read past a change of the partition count may get keys out of order here")
		case err == nil && c.Passive:
			p.Note("%s: config %s is copied, and has no effect here", topic, name)
		}
		if err != nil {
			p.Note("%s: config %s is not copied: %s", topic, name, err)
		}
		return err != nil
	})
	return values
}

// ConfigOps changes only what has changed at the source, so that configs set here stay. So do those
// of the tier if the source has none: it may be a former standby without one.
func ConfigOps(before, after map[string]string) (ops []controller.ConfigOp) {
	sourceTiers := false
	for _, name := range slices.Sorted(maps.Keys(after)) {
		sourceTiers = sourceTiers || IsTierConfig(name)
		if old, had := before[name]; !had || old != after[name] {
			ops = append(ops, controller.ConfigOp{Name: name, Op: controller.Set, Value: new(after[name])})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, stays := after[name]; !stays && (sourceTiers || !IsTierConfig(name)) {
			ops = append(ops, controller.ConfigOp{Name: name, Op: controller.Delete})
		}
	}
	return ops
}
