// Package controller keeps the metadata of the cluster: its topics and where
// their partitions are, configs, quotas, features, deployed topologies. All of
// it is an Image; every change of it is one batch in a log of its own, and an
// Image is what the log amounts to up to some offset.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package controller

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/persistence/record"
)

// Image is the metadata at one moment. It never changes, so that reading it
// takes no lock; nobody may write to what it hands out.
type Image struct {
	// ClusterID is Kafka's form of a UUID; "" before the first entry.
	ClusterID string
	// Epoch is the offset behind the last entry that is in the image.
	Epoch record.Offset
	// Founders are the nodes whose logs of the metadata began together; see errNoBootstrapVoters.
	Founders []int32
	// Controller is the node that changes the metadata, one of Brokers; -1
	// while there is none.
	Controller int32
	// Brokers are in the order of their nodes.
	Brokers []Broker

	// predecessors are the registrations that the current incarnations have replaced.
	predecessors map[int32]Broker

	topics map[string]*Topic
	byID   map[TopicID]*Topic
	sorted []*Topic          // by name
	alike  map[string]string // names by their form with "_" for "."
	// replicas and leaders count by node what is wanted there, so that placing a new topic
	// need not look at all others.
	replicas, leaders map[int32]int

	configs   map[Resource]map[string]string
	quotas    map[string]Quota
	features  map[string]int16
	producers int64 // ids handed out so far
	// deployed are the deployments of each name, the oldest first.
	deployed map[string][]*Deployment
	assigned []Assignment // by topology, agent and instance
	sinks    map[SinkID]int32
	acls     *ACLSet
	users    UserSet
	objects  map[string][]Object // by kind, sorted by name
}

// TopicID tells a topic from a later one of the same name.
type TopicID [16]byte

// IsZero says that there is no id.
func (id TopicID) IsZero() bool { return id == TopicID{} }

// String is Kafka's form of an id.
func (id TopicID) String() string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// Hex is the id as it stands in the names of logs.
func (id TopicID) Hex() string { return hex.EncodeToString(id[:]) }

// MarshalText is String.
func (id TopicID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (id *TopicID) UnmarshalText(text []byte) error {
	_, err := base64.RawURLEncoding.Decode(id[:], text)
	return err
}

// Topic is a topic with its partitions. The partition with index i is
// Partitions[i].
type Topic struct {
	Name       string
	ID         TopicID
	Partitions []Partition
	Configs    map[string]string // those set on the topic itself
	Internal   bool
	// Ordered is a stored flag that means the same as the config scale=ordered; see KeepsOrder.
	Ordered bool
	// Generations are those of an ordered topic whose number of partitions has
	// changed, the oldest first; see Generation.
	Generations []Generation
}

// ReplicationFactor is how many replicas a partition of the topic has, without a third voter.
func (t *Topic) ReplicationFactor() int16 {
	if len(t.Partitions) == 0 {
		return 0
	}
	return int16(len(t.Partitions[0].Listed()))
}

// Partition is where one partition shall be. Who leads it now, since when, and
// who has all of it, is not in the metadata: the broker is told that by those
// who lead.
type Partition struct {
	Index int32
	// Leader is who leads it by preference: the first of Replicas; -1: none.
	Leader      int32
	LeaderEpoch int32
	// Replicas are where it is for sure, the one that leads by preference first.
	Replicas []int32
	ISR      []int32
	// Founders are its replicas when it was made: a later one replays from there
	// who has come and gone.
	Founders []int32
	// Target is where it is on its way to be; nil when it stays. TargetAt is the
	// offset of the metadata at which that was decided: it tells this way from
	// an earlier one to the same replicas.
	Target   []int32
	TargetAt record.Offset
	// HasThirdVoter says that Replicas are three, of which the last is a third voter; TargetHasThirdVoter
	// says so of Target.
	HasThirdVoter, TargetHasThirdVoter bool `json:",omitempty"`
	// Detour are the nodes of ways that were given up for this one. The partition may
	// have got there, and may even be there alone: they keep it until this way ends.
	Detour []int32
	// Moved: it was sent to other replicas than it had once. Who has nothing of it
	// then comes late, and cannot be one of those with whom it began.
	Moved bool
	// FirstMove: it is moving, and no move has completed yet, so no founder has deleted its log.
	FirstMove bool
	// Created is the offset of the metadata at which it was made. A broker whose
	// directory is younger (Broker.Since) and which finds nothing of it has lost
	// what it once had.
	Created record.Offset
}

// Nodes are all that have a replica of p, or may have: Replicas, and behind them
// those of its way. The slice must not be changed.
func (p *Partition) Nodes() []int32 { return union(union(p.Replicas, p.Target), p.Detour) }

// Reverting reports whether the move of p was cancelled, and its leader has yet to confirm
// that the nodes of Detour may delete what they got. For users the move is over.
func (p *Partition) Reverting() bool { return p.Target != nil && slices.Equal(p.Target, p.Replicas) }

// Topic finds a topic by its name.
func (i *Image) Topic(name string) (*Topic, bool) {
	t, ok := i.topics[name]
	return t, ok
}

// TopicByID finds a topic by its id.
func (i *Image) TopicByID(id TopicID) (*Topic, bool) {
	t, ok := i.byID[id]
	return t, ok
}

// Topics are all topics by name. The slice is the image's own.
func (i *Image) Topics() []*Topic { return i.sorted }

// Partitions counts the partitions of all topics.
func (i *Image) Partitions() int {
	n := 0
	for _, t := range i.sorted {
		n += len(t.Partitions)
	}
	return n
}

// Broker finds a broker by its node.
func (i *Image) Broker(node int32) (Broker, bool) {
	at, ok := slices.BinarySearchFunc(i.Brokers, node, func(b Broker, n int32) int { return cmp.Compare(b.Node, n) })
	if !ok {
		return Broker{}, false
	}
	return i.Brokers[at], true
}

// ResourceKind is what a config belongs to.
type ResourceKind string

// The kinds of resources that keep configs here; a topic keeps its own.
const (
	TopicResource  ResourceKind = "topic"
	BrokerResource ResourceKind = "broker" // by broker id; "" is every broker
	GroupResource  ResourceKind = "group"
)

// Resource is the owner of configs.
type Resource struct {
	Kind ResourceKind `json:"kind"`
	Name string       `json:"name"`
}

// Configs are the values set on a resource itself, by Kafka's names; nil when
// there are none.
func (i *Image) Configs(r Resource) map[string]string {
	if r.Kind == TopicResource {
		if t, ok := i.topics[r.Name]; ok {
			return t.Configs
		}
		return nil
	}
	return i.configs[r]
}

// GroupConfig is a value set for a group.
func (i *Image) GroupConfig(group, name string) (string, bool) {
	v, ok := i.configs[Resource{GroupResource, group}][name]
	return v, ok
}

// BrokerConfig is a value set at run time for node, or else for all nodes.
func (i *Image) BrokerConfig(node int32, name string) (string, bool) {
	if v, ok := i.configs[i.ResourceOf(node)][name]; ok {
		return v, ok
	}
	v, ok := i.configs[Resource{BrokerResource, ""}][name]
	return v, ok
}

// Shared is a number that is set for all brokers at run time, or else otherwise.
func (i *Image) Shared(name string, otherwise int64) int64 {
	if n, err := strconv.ParseInt(i.configs[Resource{BrokerResource, ""}][name], 10, 32); err == nil {
		return n
	}
	return otherwise
}

// dedicatedControllers reports whether the cluster has nodes that are only controllers.
func dedicatedControllers(i *Image) bool {
	return slices.ContainsFunc(i.Brokers, func(b Broker) bool { return b.ControllerOnly })
}

// Configured are the resources of a kind that have configs of their own, by name.
func (i *Image) Configured(kind ResourceKind) []string {
	var names []string
	for r := range i.configs {
		if r.Kind == kind {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Quota is what one kind of client may use.
type Quota struct {
	Entity []QuotaEntity      `json:"entity"` // sorted by Type
	Values map[string]float64 `json:"values"`
}

// QuotaEntity is one property of the clients of a quota: a user, client-id or ip.
type QuotaEntity struct {
	Type    string `json:"type"`
	Name    string `json:"name,omitempty"`
	Default bool   `json:"default,omitempty"` // all that have no quota of their own
}

// Quotas are all quotas in an order that does not change.
func (i *Image) Quotas() []Quota {
	list := make([]Quota, 0, len(i.quotas))
	for _, key := range slices.Sorted(maps.Keys(i.quotas)) {
		list = append(list, i.quotas[key])
	}
	return list
}

// Features are the finalized features with their levels. The map is the image's own.
func (i *Image) Features() map[string]int16 { return i.features }

// quotaKey is the same for the same entity and for no other.
func quotaKey(entity []QuotaEntity) string {
	var b strings.Builder
	for _, e := range entity {
		b.WriteString(e.Type)
		if e.Default {
			b.WriteString("\x00d\x00")
			continue
		}
		b.WriteString("\x00n\x00" + e.Name + "\x00")
	}
	return b.String()
}
