package broker_test

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/broker/internal/throttle"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// movingImage has a topic with one partition on each of nodes 1 and 2, which both move to
// node 3, and the configs of that topic and of brokers by id.
func movingImage(t *testing.T, topic map[string]string, brokers map[string]map[string]string) *controller.Image {
	t.Helper()
	type object = map[string]any
	id := controller.TopicID{1}
	changes := []object{
		{"cluster": object{"id": "c"}},
		{"topic": object{"name": "orders", "id": id, "replicas": [][]int32{{1}, {2}}, "configs": topic}},
		{"target": object{"id": id, "index": 0, "replicas": []int32{3}}},
		{"target": object{"id": id, "index": 1, "replicas": []int32{3}}},
	}
	for name, values := range brokers {
		changes = append(changes, object{"configs": object{"kind": "broker", "name": name, "values": values}})
	}
	var b record.Builder
	for _, c := range changes {
		text, err := json.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		b.Add(nil, text)
	}
	image, err := controller.Replay(func(yield func(record.Batch, error) bool) { yield(b.Batch(), nil) })
	if err != nil {
		t.Fatal(err)
	}
	return image
}

func TestEachLimitHoldsForItsNodeAndItsReplicas(t *testing.T) {
	tier.Medium(t)
	type values = map[string]string
	const unlimited = 50_000
	const (
		leaderRate       = "leader.replication.throttled.rate"
		leaderReplicas   = "leader.replication.throttled.replicas"
		followerRate     = "follower.replication.throttled.rate"
		followerReplicas = "follower.replication.throttled.replicas"
		reassignmentRate = "reassignment.throttled.rate"
	)
	for name, c := range map[string]struct {
		topic   values
		brokers map[string]values
		want    [2]int // bytes a second from nodes 1 and 2
	}{
		"a rate without replicas": {nil, map[string]values{"": {leaderRate: "1000", followerRate: "1000"}}, [2]int{unlimited, unlimited}},
		"replicas without a rate": {values{leaderReplicas: "*", followerReplicas: "*"}, nil, [2]int{unlimited, unlimited}},
		"one listed leader":       {values{leaderReplicas: "0:1,1:1"}, map[string]values{"": {leaderRate: "1000"}}, [2]int{1000, unlimited}},
		"a node's own rate":       {values{leaderReplicas: "*"}, map[string]values{"": {leaderRate: "1000"}, "2": {leaderRate: "0"}}, [2]int{1000, 0}},
		"one listed follower":     {values{followerReplicas: "1:3"}, map[string]values{"3": {followerRate: "1000"}}, [2]int{unlimited, 1000}},
		"leaders share":           {values{followerReplicas: "0:3,1:3"}, map[string]values{"3": {followerRate: "1000"}}, [2]int{500, 500}},
		"the lower limit":         {values{leaderReplicas: "*", followerReplicas: "*"}, map[string]values{"1": {leaderRate: "200"}, "3": {followerRate: "1000"}}, [2]int{200, 500}},
		"all reassignments":       {nil, map[string]values{"": {reassignmentRate: "1000"}}, [2]int{500, 500}},
	} {
		t.Run(name, func(t *testing.T) {
			image := movingImage(t, c.topic, c.brokers)
			for index, want := range c.want {
				synctest.Test(t, func(t *testing.T) {
					limiter := throttle.New(throttle.Env{
						Node: int32(index + 1), Image: func() *controller.Image { return image },
						Leadership: func(id partition.ID) (int32, int32, []int32, bool) {
							return id.Index + 1, 0, []int32{id.Index + 1}, true
						},
					})
					const seconds, message = 100, 100
					sent, id := 0, partition.ID{Topic: "orders", Index: int32(index)}
					for range 5 * seconds { // heartbeats
						time.Sleep(200 * time.Millisecond)
						for range unlimited / message / 5 {
							if _, allowed := limiter.Allows(id, 3, 0); allowed {
								limiter.Sent(id, 3, message)
								sent += message
							}
						}
					}
					if rate := sent / seconds; rate > want || rate < want*99/100 {
						t.Errorf("node %d sent %d bytes a second, want %d", index+1, rate, want)
					}
					if counted := limiter.SentBytes()[3]; (want == unlimited) != (counted != int64(sent)) {
						t.Errorf("node %d sent %d bytes, and counts %d as throttled", index+1, sent, counted)
					}
				})
			}
		})
	}
}
