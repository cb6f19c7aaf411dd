package verify

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

var errStaleLeader = errors.New("the metadata names a former leader")

// leadership is a broker that leads a partition in an epoch.
type leadership struct{ broker, epoch int32 }

// watcher notices when a log shrinks: an end offset goes back, or the topic is deleted or
// recreated. One goroutine at a time uses it.
type watcher struct {
	topic           *topic
	initial         snapshot
	acknowledgedEnd func(partition int32) (int64, leadership)
	grace           time.Duration

	partitions []watched
	missing    streak
	replaced   bool     // the topic was deleted or recreated
	findings   []string // the first of each partition, and of the topic
}

type watched struct {
	end    int64      // the highest seen
	leader leadership // the newest seen
	stale  streak
	shrunk bool
}

// streak measures how long a condition has held without a break.
type streak struct{ since time.Time }

// lasts records whether the condition holds, and reports whether it has held for d.
func (p *streak) lasts(holds bool, d time.Duration) bool {
	switch {
	case !holds:
		p.since = time.Time{}
	case p.since.IsZero():
		p.since = time.Now()
	}
	return holds && time.Since(p.since) >= d
}

func newWatcher(t *topic, initial snapshot, acknowledgedEnd func(int32) (int64, leadership), grace time.Duration) *watcher {
	w := &watcher{topic: t, initial: initial, acknowledgedEnd: acknowledgedEnd, grace: grace}
	for _, p := range initial.partitions {
		w.partitions = append(w.partitions, watched{end: p.end, leader: leadership{p.leader, p.epoch}})
	}
	return w
}

// poll describes the topic and compares it with the past. The snapshot has the initial
// partitions: with an error where the offsets are unknown, and empty where they are gone.
func (w *watcher) poll(ctx context.Context) snapshot {
	// Only what was acknowledged before the question binds the answer.
	acknowledged := make([]int64, len(w.partitions))
	for i := range w.partitions {
		var leader leadership
		acknowledged[i], leader = w.acknowledgedEnd(int32(i))
		w.partitions[i].see(leader)
	}
	s, err := w.topic.describe(ctx)
	deleted := w.missing.lasts(errors.Is(err, kerr.UnknownTopicOrPartition), w.grace)
	switch noID := ([16]byte{}); {
	case w.replaced:
	case deleted:
		w.replaced, w.findings = true, append(w.findings, "the topic was deleted")
	case err == nil && s.id != w.initial.id && s.id != noID && w.initial.id != noID:
		w.replaced, w.findings = true, append(w.findings, "the topic was deleted and created again: its ID changed")
	}
	if deleted {
		err = nil
	} else if err == nil && !w.replaced && len(s.partitions) < len(w.partitions) {
		err = kerr.UnknownTopicOrPartition // a broker that has not heard of the newer partitions
	}
	for i := len(s.partitions); i < len(w.partitions); i++ {
		s.partitions = append(s.partitions, partition{index: int32(i), err: err})
	}
	s.partitions = s.partitions[:len(w.partitions)]
	for i := range s.partitions {
		if p := &s.partitions[i]; p.err == nil && !w.replaced {
			w.compare(p, acknowledged[i])
		}
	}
	return s
}

func (p *watched) see(l leadership) {
	if l.epoch > p.leader.epoch {
		p.leader = l
	}
}

func (w *watcher) compare(now *partition, acknowledged int64) {
	p := &w.partitions[now.index]
	// A leader that is cut off and has not heard of its successor tells an old end offset.
	// Nothing is lost then, unless the cluster sticks to that leader.
	stale := now.epoch < p.leader.epoch && now.leader != p.leader.broker
	if believed := p.stale.lasts(stale, w.grace); stale && !believed {
		now.err = errStaleLeader
		return
	}
	p.see(leadership{now.leader, now.epoch})
	if now.end < max(p.end, acknowledged) && !p.shrunk {
		finding := fmt.Sprintf("partition %d: the end offset went back from %d to %d", now.index, p.end, now.end)
		if acknowledged > p.end {
			finding = fmt.Sprintf("partition %d: the end offset was %d after offset %d had been acknowledged", now.index, now.end, acknowledged-1)
		}
		p.shrunk, w.findings = true, append(w.findings, finding)
	}
	p.end = max(p.end, now.end)
}
