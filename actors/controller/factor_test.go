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
