package upload

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/tierstore"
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
		if term, ready := uploadTerm(&d, 0, c.own, c.waited, c.nodeDown); term != c.term || ready != c.ready || d.EndKnown(0) != c.known {
			t.Errorf("%s: term %d, ready %t, end known %t; want %d, %t, %t", c.name, term, ready, d.EndKnown(0), c.term, c.ready, c.known)
		}
	}
}

func TestTheHeadOfADeletedLogSaysWhereItBeganAndWhetherItEnded(t *testing.T) {
	reported := func(head tierstore.Head, err error) []any {
		spec := controller.TopicSpec{Replicas: 1, Configs: map[string]string{"remote.storage.enable": "true"}}
		l := deletedLog{topic: &controller.DeletedTopic{TopicSpec: spec}}
		l.Head = func() (tierstore.Head, error) { return head, err }
		l.topic.Logs = append(l.topic.Logs, l.withHead(controller.DeletedPartition{Start: 8, Next: 10, Nodes: []int32{1}}))
		return []any{int(l.topic.Logs[0].Start), l.topic.EndKnown(0)}
	}
	want(t, "evicted", reported(tierstore.Head{End: 9}, nil), []any{0, true})
	want(t, "trimmed", reported(tierstore.Head{Start: 3, End: 9}, nil), []any{3, true})
	want(t, "trimmed beyond the tier", reported(tierstore.Head{Start: 6, End: 5}, nil), []any{8, true})
	want(t, "being refilled", reported(tierstore.Head{Refilling: true}, nil), []any{0, false})
	want(t, "unreadable", reported(tierstore.Head{}, tierstore.ErrDamaged), []any{0, false})
}
