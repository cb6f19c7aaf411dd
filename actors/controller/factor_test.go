package controller

import "testing"

func TestTwoNodesKeepTwoReplicasOnlyIfASettingAsksForCopies(t *testing.T) {
	for _, c := range []struct {
		nodes           int
		settings        Settings
		usual, internal int
	}{
		{1, Settings{}, 1, 1},
		{2, Settings{}, 1, 1},
		{3, Settings{}, 3, 3},
		{5, Settings{}, 3, 3},
		{3, Settings{Factor: 1}, 1, 3},
		{2, Settings{Factor: 2}, 2, 2},
		{2, Settings{BrokerConfigs: map[string]string{"offsets.topic.replication.factor": "3"}}, 1, 2},
	} {
		image := emptyImage()
		image.Founders = make([]int32, c.nodes)
		m := newMachine(c.settings, image)
		if usual, internal := int(m.defaultFactor()), m.internalFactor(c.nodes); usual != c.usual || internal != c.internal {
			t.Errorf("%d nodes with %+v: %d replicas and %d of internal topics, want %d and %d", c.nodes, c.settings, usual, internal, c.usual, c.internal)
		}
	}
}

func TestTheDefaultFactorFollowsTheNodesThatRemain(t *testing.T) {
	three := []Broker{{Node: 1}, {Node: 2}, {Node: 3}}
	for name, c := range map[string]struct {
		image Image
		want  int16
	}{
		"two have grown to three": {Image{Founders: []int32{1, 2}, Brokers: three}, 3},
		"one of three is removed": {Image{Founders: []int32{1, 2, 3}, Brokers: []Broker{{Node: 1}, {Node: 2}, {Node: 3, State: Gone}}}, 1},
		"one of three is down":    {Image{Founders: []int32{1, 2, 3}, Brokers: []Broker{{Node: 1}, {Node: 2}, {Node: 3, State: Fenced}}}, 3},
		"one has yet to start":    {Image{Founders: []int32{1, 2, 3}, Brokers: three[:2]}, 3},
		"one has grown to three":  {Image{Founders: []int32{1}, Brokers: three}, 1},
		"two beside a controller": {Image{Founders: []int32{1}, Brokers: []Broker{{Node: 1, ControllerOnly: true}, {Node: 2}, {Node: 3}}}, 1},
	} {
		if got := c.image.UsualFactor(); got != c.want {
			t.Errorf("%s: %d replicas, want %d", name, got, c.want)
		}
	}
}
