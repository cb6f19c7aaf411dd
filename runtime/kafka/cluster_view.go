package kafka

import (
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
)

// clusterView is the cluster as the clients of one listener see it.
type clusterView struct {
	catalog          *broker.Catalog // nil in a server without a broker
	leaders          *broker.Leaders
	clusterID        string // these four are those of Options
	listener         string
	inside, tunneled bool
	told             atomic.Pointer[toldImage]
}

// image is the metadata as it is now.
func (v *clusterView) image() *controller.Image {
	image := v.catalog.Controller().Image()
	if v.listener == "" && !v.inside || v.tunneled {
		return image
	}
	told := v.told.Load()
	if told == nil || told.of != image {
		told = &toldImage{image, v.toldTo(image)}
		v.told.Store(told)
	}
	return told.is
}

// toldImage is an image with the addresses that clients of the server are told.
type toldImage struct{ of, is *controller.Image }

func (v *clusterView) toldTo(image *controller.Image) *controller.Image {
	if !v.inside {
		return image.By(v.listener)
	}
	is := *image
	is.Brokers = slices.Clone(image.Brokers)
	for i := range is.Brokers {
		if b := &is.Brokers[i]; b.Node == v.catalog.Node() {
			b.Host, b.Port = insideHost, insidePort
		}
	}
	return &is
}

// unknownTopic is why a topic that does not exist is not there.
func unknownTopic(name string) error {
	if err := controller.CheckName(name); err != nil {
		return err
	}
	return kerr.UnknownTopicOrPartition
}

// state is what clients are told of a partition.
type state struct {
	leader, epoch             int32 // -1: nobody is known to lead it
	replicas, inSync, offline []int32
	code                      int16
}

// stateOf is how a partition is now. Who is on his way to be a replica is one, as
// in Kafka.
func (v *clusterView) stateOf(image *controller.Image, t *controller.Topic, p *controller.Partition) state {
	id := partition.ID{Topic: t.Name, Index: p.Index}
	node, epoch, inSync, ok := v.leaders.Leadership(id)
	is := state{leader: node, epoch: max(epoch, -1), replicas: replicasOf(p), inSync: inSync}
	if p.Reverting() && (!ok || slices.Contains(p.Replicas, node)) {
		is.replicas = p.Listed()
	}
	if ok && !slices.Contains(is.replicas, node) && slices.Contains(p.Nodes(), node) {
		is.replicas = append(slices.Clone(is.replicas), node) // a third voter, until it has handed over
	}
	for _, n := range is.replicas {
		if !v.leaders.Reachable(image, n) || v.leaders.ReplicaOffline(id, n) {
			is.offline = append(is.offline, n)
		}
	}
	if !ok {
		is.code = kerr.LeaderNotAvailable.Code
	}
	if is.inSync == nil { // the leader has yet to say
		is.inSync = presumedISR(node, p.Replicas)
	}
	// In the order of the replicas, as tools show them.
	at := func(n int32) int { return slices.Index(is.replicas, n) }
	is.inSync = slices.DeleteFunc(slices.Clone(is.inSync), func(n int32) bool { return at(n) < 0 || slices.Contains(is.offline, n) })
	slices.SortFunc(is.inSync, func(a, b int32) int { return at(a) - at(b) })
	return is
}

// presumedISR stands in for an ISR that no leader has announced. A known leader vouches
// only for itself: it may have just been re-elected to refill an empty replica, and a full
// ISR tells operators that a node may go. Without a leader the error code says enough.
func presumedISR(leader int32, replicas []int32) []int32 {
	if leader >= 0 {
		return []int32{leader}
	}
	return replicas
}

// partition finds a partition by its topic, for a client that may be wrong
// about it.
func (v *clusterView) partition(t *controller.Topic, index int32) (partition.Ref, error) {
	if t == nil || index < 0 || int(index) >= len(t.Partitions) {
		return partition.Ref{}, kerr.UnknownTopicOrPartition
	}
	ref, err := v.catalog.Partition(partition.ID{Topic: t.Name, Index: index})
	if err == nil && ref.TopicID() != t.ID { // the image of the request is older than what runs
		return partition.Ref{}, broker.ErrUnknownPartition
	}
	return ref, err
}

// exists says whether the metadata has a partition.
func (v *clusterView) exists(topic string, index int32) bool {
	t, ok := v.image().Topic(topic)
	return ok && index >= 0 && int(index) < len(t.Partitions)
}

// controllerNode is the broker that clients send to what is for the controller:
// the one that changes the metadata, or this one, which passes it on.
func (v *clusterView) controllerNode() int32 {
	if node := v.leaders.ControllerNode(); node >= 0 {
		if b, ok := v.image().Broker(node); ok && b.Host != "" {
			return node
		}
	}
	return v.catalog.Node()
}

// brokers are those that clients may connect to.
func (v *clusterView) brokers(image *controller.Image) (list []controller.Broker) {
	named := v.leaders.Named(image)
	for _, b := range image.Brokers {
		if b.Host != "" && named(b) {
			list = append(list, b)
		}
	}
	return list
}
