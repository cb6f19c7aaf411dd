package broker

import (
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
)

func TestOnlyASingleReplicaIsRefilledBesideAnEarlierRelease(t *testing.T) {
	for name, p := range map[string]controller.Partition{
		"single":     {Replicas: []int32{1}},
		"replicated": {Replicas: []int32{1, 2}},
		"moving":     {Replicas: []int32{1}, Target: []int32{2}},
	} {
		topic := &controller.Topic{Partitions: []controller.Partition{p}}
		if during, after := keepsOffline(topic, false), keepsOffline(topic, true); during != (name == "single") || !after {
			t.Errorf("%s: refilled during an upgrade: %t, and after it: %t", name, during, after)
		}
	}
}
