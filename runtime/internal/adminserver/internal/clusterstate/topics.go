package clusterstate

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

func (j *join) addTopics() {
	topics := j.image.Topics()
	j.s.Topics = make([]Topic, len(topics))
	partitions := make([]Partition, j.image.Partitions())
	for i, t := range topics {
		topic := &j.s.Topics[i]
		*topic = Topic{UUID: t.ID.String(), Configs: t.Configs, Partitions: partitions[:len(t.Partitions):len(t.Partitions)]}
		topic.TopicState = admin.TopicState{
			ID: topicID(t.Name), Name: t.Name, Internal: t.Internal, PartitionCount: len(t.Partitions), Replicas: int(t.ReplicationFactor()),
		}
		partitions = partitions[len(t.Partitions):]
		last := j.previous.partitionsOf(topic)
		for k := range topic.Partitions {
			p := &topic.Partitions[k]
			*p = Partition{Index: int32(k), Replicas: t.Partitions[k].Replicas, Target: t.Partitions[k].Target, ThirdVoter: t.Partitions[k].HasThirdVoter, Start: -1, End: -1}
			p.Leader, p.LeaderEpoch, p.InSync, _ = j.leaders.ShownLeadership(partition.ID{Topic: t.Name, Index: p.Index})
			if k < len(last) {
				p.Start, p.End, p.Bytes, p.liveBytes, p.at = last[k].Start, last[k].End, last[k].Bytes, last[k].liveBytes, last[k].at
				p.TierBytes, p.gaps = last[k].TierBytes, last[k].gaps
			}
		}
	}
	for _, a := range j.answers {
		if a.report != nil {
			j.applyOffsets(a.ID, a.report)
		}
	}
	for i := range j.s.Topics {
		j.sumUp(&j.s.Topics[i])
	}
	j.failTopics(admin.HealthError, "partition has no leader", "partitions have no leader", func(t *Topic) int { return t.Offline })
	j.failTopics(admin.HealthWarning, "partition is under-replicated", "partitions are under-replicated", func(t *Topic) int { return t.UnderReplicated })
}

// partitionsOf returns what s knows of t, unless that was an earlier topic of its name.
func (s *Snapshot) partitionsOf(t *Topic) []Partition {
	if known, ok := s.Topic(t.Name); ok && known.UUID == t.UUID {
		return known.Partitions
	}
	return nil
}

func (j *join) applyOffsets(node int32, r *report) {
	for _, reported := range r.Topics {
		t, ok := j.s.Topic(reported.Name)
		if !ok || t.UUID != reported.UUID {
			continue
		}
		for _, led := range reported.Led {
			if int(led.Index) >= len(t.Partitions) {
				continue // this node's metadata lags
			}
			// During an election two nodes may claim it: the known leader counts, or who is further.
			if p := &t.Partitions[led.Index]; node == p.Leader || led.End > p.End {
				p.Start, p.End, p.Bytes, p.liveBytes, p.at = led.Start, led.End, led.Bytes, led.LiveBytes, r.at
				p.TierBytes, p.gaps = led.Tier, led.Gaps
			}
		}
	}
}

func (j *join) sumUp(t *Topic) {
	baseline := j.baseline.partitionsOf(t)
	if baseline == nil {
		baseline = j.previous.partitionsOf(t)
	}
	t.Leaders = make([]int32, 0, min(len(t.Partitions), leadersMax))
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if i < len(baseline) {
			p.setRates(&baseline[i])
		}
		t.Records, t.Bytes = t.Records+p.Records(), t.Bytes+p.Bytes
		t.SizeUnknown = t.SizeUnknown || p.End < 0
		t.TieredBytes, t.UploadLagBytes = t.TieredBytes+p.TieredBytes, t.UploadLagBytes+p.UploadLagBytes
		t.Rate, t.ByteRate = t.Rate+p.Rate, t.ByteRate+p.ByteRate
		if i < leadersMax {
			t.Leaders = append(t.Leaders, p.Leader)
		}
		switch {
		case p.Leader < 0:
			t.Offline++
		case len(p.InSync) < len(p.Replicas):
			t.UnderReplicated++
		}
		j.countOnNodes(p)
		if p.Target != nil {
			j.s.Moves = append(j.s.Moves, admin.MoveState{Topic: t.Name, Partition: p.Index, From: p.Replicas, To: p.Target, Bytes: p.Bytes, Progress: j.progress(t, p)})
		}
	}
	switch t.Health = admin.HealthOK; {
	case t.Offline > 0:
		t.Condition = admin.Condition{Health: admin.HealthError, Reason: fmt.Sprintf("no leader for %d of %d partitions", t.Offline, len(t.Partitions))}
	case t.UnderReplicated > 0:
		t.Condition = admin.Condition{Health: admin.HealthWarning, Reason: fmt.Sprintf("%d of %d partitions under-replicated", t.UnderReplicated, len(t.Partitions))}
	}
}

func (p *Partition) setRates(was *Partition) {
	p.Rate = rate(0, p.gaps.Count(was.End, p.End), was.at, p.at)
	if p.Start == was.Start && p.liveBytes >= was.liveBytes {
		p.ByteRate = rate(was.liveBytes, p.liveBytes, was.at, p.at)
	} else if p.Records() > 0 { // retention or compaction hides the growth: go by the average record
		p.ByteRate = p.Rate * float64(p.liveBytes) / float64(p.Records())
	}
}

func (j *join) countOnNodes(p *Partition) {
	for i := range j.s.Nodes {
		n := &j.s.Nodes[i]
		if n.Number == p.Leader {
			n.Leaders, n.Rate, n.ByteRate = n.Leaders+1, n.Rate+p.Rate, n.ByteRate+p.ByteRate
		}
		if slices.Contains(p.Replicas, n.Number) || slices.Contains(p.Target, n.Number) {
			n.Replicas++
		}
	}
}

// progress is the share of p's offsets that its slowest new replica has.
func (j *join) progress(t *Topic, p *Partition) float64 {
	if p.Leader < 0 || p.End < 0 { // no leader has said how much there is to copy
		return 0
	}
	least := 1.0
	for _, a := range j.answers {
		if a.ID == p.Leader || !slices.Contains(p.Target, a.ID) || slices.Contains(p.Replicas, a.ID) {
			continue
		}
		switch end, ok := a.report.logEnd(t.Name, p.Index); {
		case !ok:
			return 0
		case end < p.End:
			least = min(least, fraction(p.gaps.Count(p.Start, end), p.Records()))
		}
	}
	return least
}

// logEnd is that of a replica that is being copied to r's node. r may be nil.
func (r *report) logEnd(topic string, index int32) (int64, bool) {
	if r == nil {
		return 0, false
	}
	if t, ok := search(r.Topics, topic, func(t *topicReport) string { return t.Name }); ok {
		if at, ok := slices.BinarySearchFunc(t.Incoming, index, func(p partitionReport, i int32) int { return int(p.Index - i) }); ok {
			return t.Incoming[at].End, true
		}
	}
	return 0, false
}

// failTopics adds one failure for all topics: a dead node would otherwise cause thousands.
func (j *join) failTopics(h admin.Health, one, many string, count func(*Topic) int) {
	var names []string
	total := 0
	for i := range j.s.Topics {
		if t := &j.s.Topics[i]; count(t) > 0 {
			names, total = append(names, t.Name), total+count(t)
		}
	}
	if total > 0 {
		j.fail(h, fmt.Sprintf("%s, in %s", plural.Irregular(total, one, many), plural.Some(names, namedMax)))
	}
}
