package controller

import (
	"encoding/json"
	"math"
	"strconv"

	"github.com/sluicehq/sluice/internal/cluster/planner"
)

func (m *machine) balance(q Balance, in Input) []Result {
	nodes := in.withSpace(m.now().liveStores(), 1)
	s := newSpread(m.now()).only(nodes).within(in.usage)
	plan := s.balance()
	if len(plan) == 0 && s.room != nil {
		for _, move := range newSpread(m.now()).only(nodes).balance() {
			if err := s.room.check(move.topic, &move.topic.Partitions[move.index], move.replicas); err != nil {
				return []Result{{Err: err}}
			}
		}
	}
	var results []Result
	for _, move := range plan {
		moved := *move.topic
		moved.Partitions = []Partition{move.topic.Partitions[move.index]}
		moved.Partitions[0].Target = move.replicas
		results = append(results, Result{Topic: &moved})
		if !q.ValidateOnly {
			m.send(move.topic, move.index, moved.Partitions[0].current().on(move.replicas))
		}
	}
	return results
}

// balance returns the moves that even out the counts of replicas and leaders. Partitions that
// are being moved stay as they are, and so do those with a replica on a node that is not live.
func (s *spread) balance() (moves []place) {
	var cluster planner.Cluster
	for _, node := range s.image.liveStores() {
		cluster.Nodes = append(cluster.Nodes, planner.Node{ID: node, Rack: s.rackOf[node], FreeBytes: s.room.freeOn(node), Full: !s.usable(node)})
	}
	for _, t := range s.image.sorted {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			cluster.Partitions = append(cluster.Partitions, planner.Partition{
				Topic: t.Name, Index: p.Index, Replicas: WantedReplicas(p), Bytes: s.room.size(t.ID, p), Fixed: p.Target != nil,
			})
		}
	}
	for _, m := range planner.PlanCounts(cluster) {
		moves = append(moves, place{s.image.topics[m.Topic], m.Partition, m.To})
	}
	return moves
}

// BalanceKind is the kind of the objects that hold the state of sluice cluster balance.
const BalanceKind ObjectKind = "balance"

// BalanceThrottleName names the object that holds a BalanceThrottle.
const BalanceThrottleName = "throttle"

// BalanceThrottle replaces reassignment.throttled.rate for the moves that a balance has in progress.
type BalanceThrottle struct {
	BytesPerSecond int64               `json:"bytesPerSecond"` // 0: no limit
	Partitions     map[TopicID][]int32 `json:"partitions"`
}

// BalanceThrottle has no partitions unless a balance with a rate of its own is running.
func (i *Image) BalanceThrottle() (throttle BalanceThrottle) {
	object, ok := i.Object(BalanceKind, BalanceThrottleName)
	if !ok || json.Unmarshal(object.Value, &throttle) != nil {
		return BalanceThrottle{}
	}
	return throttle
}

// ReassignmentThrottle is the cluster's reassignment.throttled.rate; 0: none.
func (i *Image) ReassignmentThrottle() int64 {
	rate, err := strconv.ParseInt(i.Configs(Resource{Kind: BrokerResource})["reassignment.throttled.rate"], 10, 64)
	if err != nil || rate == math.MaxInt64 {
		return 0
	}
	return rate
}
