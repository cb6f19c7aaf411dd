package tiering

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
)

func TestTheMostUpToDateLogOfADeletedTopicWins(t *testing.T) {
	type log = controller.DeletedPartition
	deposed := log{Term: 4, Next: 120, Nodes: []int32{1}}
	leader := log{Term: 5, Next: 110, Nodes: []int32{2}}
	follower := log{Term: 5, Next: 100, Nodes: []int32{3}}
	unclean := log{Term: 5, Next: 90}
	for _, c := range []struct {
		name         string
		reports      []log
		own          log
		waited       time.Duration
		nodeDown     bool
		term         uint32
		ready, known bool
	}{
		{"the longest of the last term", []log{deposed, leader, follower}, leader, 0, false, 7, true, true},
		{"a prefix of it", []log{follower, leader, deposed}, follower, 0, false, 6, true, true},
		{"a longer one of an earlier term", []log{leader, follower, deposed}, deposed, 0, false, 0, true, true},
		{"a majority at first", []log{leader, follower}, leader, 0, true, 0, false, true},
		{"a majority later", []log{leader, follower}, leader, replicasWait, true, 7, true, true},
		{"before its own report", []log{leader, follower}, deposed, time.Hour, false, 0, false, true},
		{"a minority beside a node that is down", []log{deposed, deposed}, deposed, time.Hour, true, 0, false, false},
		{"a minority with nobody to wait for", []log{unclean, follower}, follower, replicasWait, false, 7, true, false},
	} {
		d := controller.DeletedTopic{TopicSpec: controller.TopicSpec{Partitions: 1, Replicas: 3}, Logs: []log{{}}}
		for _, report := range c.reports {
			d.Logs[0] = merged(d.Logs[0], report)
		}
		if term, ready := uploadTerm(&d, 0, c.own, c.waited, c.nodeDown); term != c.term || ready != c.ready || endsKnown(d) != c.known {
			t.Errorf("%s: term %d, ready %t, end known %t; want %d, %t, %t", c.name, term, ready, endsKnown(d), c.term, c.ready, c.known)
		}
	}
}
