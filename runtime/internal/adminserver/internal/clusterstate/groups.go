package clusterstate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/runtime/admin"
)

const offsetsTopic = "__consumer_offsets"

func (j *join) addGroups() {
	offsets, ok := j.s.Topic(offsetsTopic)
	if !ok {
		return
	}
	// During an election two nodes may claim a partition's groups: the known leader counts.
	coordinator := make([]*answer, len(offsets.Partitions))
	for i := range j.answers {
		a := &j.answers[i]
		if a.report == nil {
			continue
		}
		for _, index := range a.report.Coordinates {
			if int(index) < len(coordinator) && (coordinator[index] == nil || offsets.Partitions[index].Leader == a.ID) {
				coordinator[index] = a
			}
		}
	}
	coordinatorOf := func(name string) *answer { return coordinator[broker.Slot(name, len(coordinator))] }

	j.s.Groups = make([]Group, 0, len(j.previous.Groups))
	for i := range j.answers {
		a := &j.answers[i]
		if a.report == nil {
			continue
		}
		for k := range a.report.Groups {
			if summary := &a.report.Groups[k]; coordinatorOf(summary.ID) == a {
				j.s.Groups = append(j.s.Groups, j.group(summary, a))
			}
		}
	}
	for i := range j.previous.Groups {
		if last := &j.previous.Groups[i]; coordinatorOf(last.Name) == nil {
			g := *last
			g.NotReady = false
			g.Offsets, g.Condition = slices.Clone(g.Offsets), admin.Condition{Health: admin.HealthWarning, Reason: "its coordinator does not answer; these are the last known offsets"}
			j.s.Groups = append(j.s.Groups, g)
		}
	}
	slices.SortFunc(j.s.Groups, func(a, b Group) int { return strings.Compare(a.Name, b.Name) })
	for i := range j.s.Groups {
		j.addLag(&j.s.Groups[i])
	}
}

func (j *join) group(s *group.Summary, from *answer) Group {
	g := Group{at: from.report.at, GroupState: admin.GroupState{
		Condition: admin.Condition{Health: admin.HealthOK}, ID: groupID(s.ID), Name: s.ID, Type: s.Type, Protocol: s.Protocol, State: s.State,
		Coordinator: from.Name, Members: s.Members, Topics: make([]string, 0, len(s.Topics)),
	}}
	if s.Type == "streams" {
		for _, f := range from.report.Failures {
			if f.Subject == g.ID {
				g.Worsen(f.Health, f.Reason)
				g.NotReady = true
			}
		}
	}
	count := 0
	for _, t := range s.Topics {
		count += len(t.Offsets)
	}
	g.Offsets = make([]GroupOffset, 0, count)
	for _, t := range s.Topics {
		topic, ok := j.s.Topic(t.Topic)
		if !ok {
			continue
		}
		g.Topics = append(g.Topics, topic.Name)
		for _, o := range t.Offsets {
			if o.Offset >= 0 && o.Partition >= 0 && int(o.Partition) < len(topic.Partitions) {
				g.Offsets = append(g.Offsets, GroupOffset{Topic: topic.Name, Partition: o.Partition, Committed: o.Offset, done: o.Done})
			}
		}
	}
	return g
}

// addLag fills in all but the lag in seconds.
func (j *join) addLag(g *Group) {
	last, _ := j.previous.Group(g.Name)
	baseline, ok := j.baseline.Group(g.Name)
	if !ok {
		baseline = last
	}
	for _, name := range g.Topics {
		if t, ok := j.s.Topic(name); ok {
			t.Groups++
		}
	}
	g.Lag, g.Rate, g.LagUnknown = 0, 0, false
	var topic *Topic
	for i := range g.Offsets {
		o := &g.Offsets[i]
		if topic == nil || topic.Name != o.Topic {
			topic, _ = j.s.Topic(o.Topic)
		}
		o.End, o.partition, o.written = -1, nil, 0
		var gaps offsetgap.List
		if topic != nil && int(o.Partition) < len(topic.Partitions) {
			o.partition = &topic.Partitions[o.Partition]
			o.End, gaps = o.partition.End, o.partition.gaps
		}
		g.LagUnknown = g.LagUnknown || o.partition == nil || !o.partition.IsLed()
		o.Lag = gaps.Lag(o.Committed, o.End, int64(o.done))
		if was := baseline.offset(o, i); was != nil {
			o.Rate = rate(0, gaps.Count(was.Committed, o.Committed), baseline.at, g.at)
		} else {
			o.Rate = j.firstCommitRate(o, gaps, g.at)
		}
		if was := last.offset(o, i); was != nil && was.Committed == o.Committed && was.End <= o.End {
			o.written = was.written
		}
		g.Lag, g.Rate = g.Lag+o.Lag, g.Rate+o.Rate
	}
	// A consumer that assigns its partitions itself commits without being a member.
	g.Stalled = g.Health == admin.HealthOK && g.Members == 0 && g.Lag > 0 && g.Rate == 0
	if g.Stalled {
		g.Worsen(admin.HealthWarning, "it has lag and no members")
	}
}

// firstCommitRate is a lower bound for a partition that had no committed offset in the baseline:
// it counts the records that were both written and committed since then.
func (j *join) firstCommitRate(o *GroupOffset, gaps offsetgap.List, at int64) float64 {
	topic, ok := j.baseline.Topic(o.Topic)
	if !ok || int(o.Partition) >= len(topic.Partitions) {
		return 0
	}
	was := &topic.Partitions[o.Partition]
	return rate(0, gaps.Count(was.End, o.Committed), was.at, at)
}

// offset returns g's offset in the partition of like, which is mostly at hint. g may be nil.
func (g *Group) offset(like *GroupOffset, hint int) *GroupOffset {
	if g == nil {
		return nil
	}
	if hint < len(g.Offsets) && g.Offsets[hint].Partition == like.Partition && g.Offsets[hint].Topic == like.Topic {
		return &g.Offsets[hint]
	}
	at, ok := slices.BinarySearchFunc(g.Offsets, like, func(o GroupOffset, like *GroupOffset) int {
		return cmp.Or(strings.Compare(o.Topic, like.Topic), cmp.Compare(o.Partition, like.Partition))
	})
	if !ok {
		return nil
	}
	return &g.Offsets[at]
}
