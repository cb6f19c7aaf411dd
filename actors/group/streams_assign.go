package group

import (
	"maps"
	"slices"

	"github.com/sluicehq/sluice/actors/group/internal/streams"
)

// observeInputs takes over what the targets depend on beside the members, and reports a change.
func (c *streamsGroup) observeInputs() (changed bool) {
	c.refresh()
	ready := c.layout.Problem == nil
	changed = ready != c.Ready || !slices.Equal(c.layout.Tasks, c.Tasks) || c.settings.standbys != c.Standbys
	c.Ready, c.Tasks, c.Standbys = ready, c.layout.Tasks, c.settings.standbys
	return changed
}

// retarget computes targets that are out of date, unless a delay is configured.
func (c *streamsGroup) retarget() {
	tooSoon := c.assignedAt >= 0 && c.s.now < c.assignedAt+c.settings.assignmentInterval
	if c.TargetEpoch == c.Epoch || c.waiting || tooSoon {
		return
	}
	c.observeInputs()
	members := c.sortedMembers()
	in := make([]streams.Member, len(members))
	for i, m := range members {
		in[i] = streams.Member{Process: m.Process, Previous: m.Target, Offsets: m.offsets}
	}
	held := c.heldTasks()
	for i, target := range streams.Assign(c.topology, c.layout, in, c.Standbys) {
		maps.DeleteFunc(target, func(task streams.Task, _ streams.Role) bool { return held[task] })
		if m := members[i]; !maps.Equal(target, m.Target) {
			m.Target = target
			c.writeMember(m)
		}
	}
	c.TargetEpoch = c.Epoch
	c.assignedAt = c.s.now
	c.write()
}

// heldTasks read a new partition of an ordered topic that the group may not begin yet.
func (c *streamsGroup) heldTasks() map[streams.Task]bool {
	held := map[streams.Task]bool{}
	for tp := range c.g.held {
		if task, reads := c.topology.TaskOf(tp.topic, tp.partition); reads && tp.partition < c.s.partitionCount(tp.topic) {
			held[task] = true
		}
	}
	return held
}

// targets reports whether a member is meant to process a partition.
func (c *streamsGroup) targets(topic string, partition int32) bool {
	task, reads := c.topology.TaskOf(topic, partition)
	for _, m := range c.members {
		if reads && m.Target[task] == streams.Active {
			return true
		}
	}
	return false
}

// reconcile moves a member towards its target, and reports whether its assigned tasks changed.
func (c *streamsGroup) reconcile(m *streamsMember, owned streams.Assignment) (reassigned bool) {
	before := m.Progress
	m.Progress = c.holders.Reconcile(m.Process, before, m.Target, c.TargetEpoch, owned)
	if m.Equal(before) {
		return false
	}
	reassigned = !maps.Equal(before.Assigned, m.Assigned)
	if reassigned && m.Endpoint != nil {
		c.EndpointEpoch++
		c.write()
	}
	c.writeMember(m)
	c.awaitRevocation(m)
	return reassigned
}

// awaitRevocation starts or ends a member's rebalance timeout.
func (c *streamsGroup) awaitRevocation(m *streamsMember) {
	if len(m.Revoking) > 0 {
		c.s.after(int64(m.Rebalance), revokeTimer, c.g, m.id)
	} else {
		c.s.cancel(revokeTimer, c.g, m.id)
	}
}
