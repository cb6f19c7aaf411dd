// Package throttle limits the rate at which a node sends records to replicas that are not in sync.
//
// Leaders push, so all limits are enforced by the sender. A limit on what a node receives is
// divided equally among the nodes that have something to send to it, which each of them works
// out from the metadata and the ISRs.
package throttle

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies/configs"
)

const (
	leaderRate       = "leader.replication.throttled.rate"
	leaderReplicas   = "leader.replication.throttled.replicas"
	followerRate     = "follower.replication.throttled.rate"
	followerReplicas = "follower.replication.throttled.replicas"
	reassignmentRate = "reassignment.throttled.rate"
	// balanceRate is no config: it names the rate of a controller.BalanceThrottle.
	balanceRate = "balance"

	// burst is how much unused rate is saved up. A held follower is tried again only with its
	// next heartbeat, so this must be longer than their interval.
	burst = 500 * time.Millisecond
	// recountEvery is how often the senders to each node are counted.
	recountEvery = time.Second
)

// Env is what a Throttle knows of its node and the cluster. Its functions must not block.
type Env struct {
	Node       int32
	Configs    map[string]string // that the node was started with
	Image      func() *controller.Image
	Leadership func(partition.ID) (node, epoch int32, inSync []int32, ok bool)
}

// Throttle implements partition.Throttle for all partitions of a node.
type Throttle struct {
	env Env

	mu      sync.Mutex
	buckets map[limit]*bucket
	sent    map[int32]int64
	// lists and senders are caches, dropped at expires.
	lists   map[[2]string]replicaList // by topic and config
	senders map[limit]map[int32]bool
	expires time.Time
	// balance is parsed from the metadata at balanceEpoch.
	balance      controller.BalanceThrottle
	balanceEpoch record.Offset
}

// limit is one rate config of one node, for one direction.
type limit struct {
	config   string
	node     int32
	incoming bool
}

// bucket holds the bytes that may be sent. A message may overdraw it.
type bucket struct {
	bytes float64
	at    time.Time
}

// New returns the throttle of a node.
func New(env Env) *Throttle {
	return &Throttle{env: env, buckets: map[limit]*bucket{}, sent: map[int32]int64{}}
}

// Allows implements partition.Throttle.
func (t *Throttle) Allows(id partition.ID, follower uint64, pendingBytes int) (limited, allowed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	allowed = true
	t.eachBucket(id, int32(follower), func(b *bucket) {
		limited, allowed = true, allowed && b.bytes > float64(pendingBytes)
	})
	return limited, allowed
}

// Sent implements partition.Throttle.
func (t *Throttle) Sent(id partition.ID, follower uint64, bytes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	limited := false
	t.eachBucket(id, int32(follower), func(b *bucket) { b.bytes, limited = b.bytes-float64(bytes), true })
	if limited {
		t.sent[int32(follower)] += int64(bytes)
	}
}

// SentBytes are the throttled bytes that went to each node.
func (t *Throttle) SentBytes() map[int32]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.sent)
}

// eachBucket refills and visits the buckets that limit what this node sends to a follower.
func (t *Throttle) eachBucket(id partition.ID, follower int32, visit func(*bucket)) {
	image, now := t.env.Image(), time.Now()
	topic, ok := image.Topic(id.Topic)
	if !ok || int(id.Index) >= len(topic.Partitions) {
		return
	}
	if now.After(t.expires) {
		t.lists, t.senders, t.expires = map[[2]string]replicaList{}, nil, now.Add(recountEvery)
	}
	if image.Epoch != t.balanceEpoch {
		t.balance, t.balanceEpoch = image.BalanceThrottle(), image.Epoch
	}
	for _, l := range t.limits(topic, id.Index, t.env.Node, follower) {
		rate, set := t.rate(image, l)
		if !set {
			continue
		}
		if l.incoming {
			rate /= float64(t.sharers(image, l))
		}
		b := t.buckets[l]
		if b == nil {
			b = &bucket{at: now}
			t.buckets[l] = b
		}
		b.bytes, b.at = min(b.bytes+rate*now.Sub(b.at).Seconds(), rate*burst.Seconds()), now
		visit(b)
	}
}

// limits are those that apply between a leader and a follower, if their rates are set.
func (t *Throttle) limits(topic *controller.Topic, index, leader, follower int32) (list []limit) {
	if t.listed(topic, leaderReplicas, index, leader) {
		list = append(list, limit{leaderRate, leader, false})
	}
	if t.listed(topic, followerReplicas, index, follower) {
		list = append(list, limit{followerRate, follower, true})
	}
	if p := &topic.Partitions[index]; slices.Contains(p.Target, follower) && !slices.Contains(p.Replicas, follower) {
		rate := reassignmentRate
		if slices.Contains(t.balance.Partitions[topic.ID], index) {
			rate = balanceRate
		}
		list = append(list, limit{rate, leader, false}, limit{rate, follower, true})
	}
	return list
}

// rate is in bytes a second.
func (t *Throttle) rate(image *controller.Image, l limit) (rate float64, set bool) {
	if l.config == balanceRate {
		return float64(t.balance.BytesPerSecond), t.balance.BytesPerSecond > 0
	}
	text, set := image.BrokerConfig(l.node, l.config)
	if !set {
		if text, set = t.env.Configs[l.config]; !set {
			return 0, false
		}
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return float64(n), err == nil && n < math.MaxInt64
}

// sharers counts the nodes that send under an incoming limit, this one included.
func (t *Throttle) sharers(image *controller.Image, l limit) int {
	if t.senders == nil {
		t.senders = t.findSenders(image)
	}
	if t.senders[l][t.env.Node] {
		return len(t.senders[l])
	}
	return len(t.senders[l]) + 1
}

func (t *Throttle) findSenders(image *controller.Image) map[limit]map[int32]bool {
	senders := map[limit]map[int32]bool{}
	for _, topic := range image.Topics() {
		for n := range topic.Partitions {
			p := &topic.Partitions[n]
			if p.Target == nil && topic.Configs[followerReplicas] == "" {
				continue
			}
			leader, _, inSync, led := t.env.Leadership(partition.ID{Topic: topic.Name, Index: p.Index})
			if !led { // a new replica sets off an election, which the same node is likely to win
				leader = p.Leader
			}
			for _, follower := range p.Nodes() {
				if follower == leader || slices.Contains(inSync, follower) {
					continue
				}
				for _, l := range t.limits(topic, p.Index, leader, follower) {
					if senders[l] == nil {
						senders[l] = map[int32]bool{}
					}
					senders[l][leader] = true
				}
			}
		}
	}
	return senders
}

// replicaList is a parsed list of throttled replicas.
type replicaList struct {
	text     string
	replicas map[string]bool // "PARTITION:NODE", or "*"
}

func (t *Throttle) listed(topic *controller.Topic, config string, index, node int32) bool {
	text, key := topic.Configs[config], [2]string{topic.Name, config}
	if text == "" {
		return false
	}
	list := t.lists[key]
	if list.text != text {
		list = replicaList{text, map[string]bool{}}
		for _, member := range configs.Members(text) {
			list.replicas[member] = true
		}
		t.lists[key] = list
	}
	id := t.env.Image().BrokerID(node)
	return list.replicas["*"] || list.replicas[strconv.Itoa(int(index))+":"+strconv.Itoa(int(id))]
}
