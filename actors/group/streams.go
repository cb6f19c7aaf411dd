package group

import (
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/group/internal/streams"
	"github.com/sluicehq/sluice/topologies/configs"
)

// streamsGroup is a Kafka Streams application (KIP-1071). It is a consumer group whose members
// are assigned the tasks of a topology instead of partitions.
//
//   - The topology is that of the first member, until the group is deleted.
//   - TargetEpoch <= Epoch. While they are equal, the members' targets are up to date.
//   - A new Epoch is written before its cause, and a new TargetEpoch after the targets. So a
//     coordinator that finds only the first records of a step assigns again.
//   - holders counts the Progress of exactly the members in members.
type streamsGroup struct {
	s *State
	g *Group
	streamsValue

	topology      streams.Topology
	topologyBytes int // as stored; 0: there is none
	members       map[string]*streamsMember
	holders       streams.Holders

	layout     streams.Layout
	settings   streamsSettings
	seen       int   // the world of layout and settings
	waiting    bool  // for more members, during the initial rebalance delay
	assignedAt int64 // ms; -1: not since the group was loaded or empty
	obstacle   obstacle
}

func newStreamsGroup(g *Group) *streamsGroup {
	return &streamsGroup{
		s: g.s, g: g, streamsValue: streamsValue{Epoch: 1, TargetEpoch: 1}, // a member epoch of 0 means joining
		members: map[string]*streamsMember{}, holders: streams.NewHolders(), seen: -1, assignedAt: -1,
	}
}

// refresh brings layout and settings up to date with the world.
func (c *streamsGroup) refresh() {
	if c.seen != c.s.worlds {
		c.seen = c.s.worlds
		c.layout = c.topology.Configure(c.s.partitionCount)
		c.settings = c.s.streamsSettings(c.g.id)
	}
}

func (s *State) partitionCount(topic string) int32 {
	t, _ := s.world.Topic(topic)
	return t.Partitions
}

func (c *streamsGroup) stateName() string {
	switch {
	case len(c.members) == 0:
		return "Empty"
	case !c.Ready:
		return "NotReady"
	case c.Epoch > c.TargetEpoch:
		return "Assigning"
	}
	for _, m := range c.members {
		if !m.Reached(m.Target, c.TargetEpoch) {
			return "Reconciling"
		}
	}
	return "Stable"
}

func (c *streamsGroup) subscribed(topic string) bool {
	_, reads := c.topology.TaskOf(topic, 0)
	return reads
}

func (c *streamsGroup) sortedMembers() []*streamsMember {
	list := make([]*streamsMember, 0, len(c.members))
	for _, id := range slices.Sorted(maps.Keys(c.members)) {
		list = append(list, c.members[id])
	}
	return list
}

func (c *streamsGroup) fire(key timerKey) {
	if key.kind == joinTimer {
		c.waiting = false
		c.retarget()
	} else if m := c.members[key.member]; m != nil { // its session or rebalance timeout
		c.fence(m)
	}
}

// bumpEpoch makes the targets out of date.
func (c *streamsGroup) bumpEpoch() {
	c.Epoch++
	c.write()
}

// fence removes a member, and has its tasks assigned to the others.
func (c *streamsGroup) fence(m *streamsMember) {
	if m.Endpoint != nil {
		c.EndpointEpoch++
	}
	c.bumpEpoch()
	c.drop(m)
	if len(c.members) > 0 {
		return
	}
	c.TargetEpoch = c.Epoch
	c.ShutdownBy = ""
	c.s.unready.remove(c.g.id)
	c.EmptySince = c.s.wall()
	c.write()
	c.holders = streams.NewHolders() // maps do not shrink
	c.waiting = false
	c.assignedAt = -1
	c.s.cancel(joinTimer, c.g, "")
	c.g.retention(c.s.now + c.s.config.RetentionCheck.Milliseconds())
}

func (c *streamsGroup) put(m *streamsMember) {
	c.members[m.id] = m
	c.holders.Add(m.Process, m.Progress)
}

func (c *streamsGroup) drop(m *streamsMember) {
	delete(c.members, m.id)
	c.holders.Remove(m.Process, m.Progress)
	c.s.cancel(sessionTimer, c.g, m.id)
	c.s.cancel(revokeTimer, c.g, m.id)
	c.s.write(Record{Key: ownKey(streamsMemberKeyVersion, c.g.id, m.id)})
}

// mayCommit says why a member may not commit offsets. As in a consumer group, an earlier epoch
// is good for the tasks that it has had ever since.
func (c *streamsGroup) mayCommit(from committer) int16 {
	switch m := c.members[from.member]; {
	case from.generation < 0 && (len(c.members) == 0 || from.txn && from.member == "" && from.instance == nil):
	case m == nil:
		return kerr.UnknownMemberID.Code
	case !from.txn && from.version < 9:
		return kerr.UnsupportedVersion.Code
	case from.generation > m.Epoch:
		return kerr.StaleMemberEpoch.Code
	case from.generation < m.Epoch:
		for id, partition := range from.partitions {
			topic, _ := c.s.world.TopicByID(id)
			if task, reads := c.topology.TaskOf(topic.Name, partition); !reads || !m.ActiveSince(task, from.generation) {
				return kerr.StaleMemberEpoch.Code
			}
		}
	}
	return 0
}

// mayFetch says why a member may not fetch offsets. Whoever is no member may.
func (c *streamsGroup) mayFetch(member string, epoch int32) int16 {
	switch m := c.members[member]; {
	case member == "" && epoch < 0:
	case m == nil:
		return kerr.UnknownMemberID.Code
	case epoch != m.Epoch:
		return kerr.StaleMemberEpoch.Code
	}
	return 0
}

// streamsSettings are a streams group's own configs, or else the broker's. Times are in ms.
type streamsSettings struct {
	session, heartbeat               int64
	initialDelay, assignmentInterval int64
	taskOffsetInterval, recoveryLag  int64
	standbys                         int
	clientTags                       []string
}

func (s *State) streamsSettings(group string) streamsSettings {
	number := func(name string, fallback int64) int64 {
		text, _ := s.config.Own(s.world, group, name)
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
			return n
		}
		return fallback
	}
	interval := s.config.StreamsAssignmentInterval.Milliseconds()
	if image, ok := s.world.(imageWorld); ok { // the one default that can change at run time
		interval = image.Shared("group.streams.assignment.interval.ms", interval)
	}
	tags, set := s.world.GroupConfig(group, "streams.rack.aware.assignment.tags")
	if !set {
		tags = s.config.StreamsClientTags
	}
	settings := streamsSettings{
		session:            number("streams.session.timeout.ms", s.config.StreamsSessionTimeout.Milliseconds()),
		heartbeat:          number("streams.heartbeat.interval.ms", s.config.StreamsHeartbeatInterval.Milliseconds()),
		initialDelay:       number("streams.initial.rebalance.delay.ms", s.config.StreamsInitialDelay.Milliseconds()),
		assignmentInterval: number("streams.assignment.interval.ms", interval),
		taskOffsetInterval: number("streams.task.offset.interval.ms", s.config.StreamsTaskOffsetInterval.Milliseconds()),
		recoveryLag:        number("streams.acceptable.recovery.lag", int64(s.config.StreamsRecoveryLag)),
		standbys:           int(number("streams.num.standby.replicas", int64(s.config.StreamsStandbyReplicas))),
		clientTags:         configs.Members(tags),
	}
	if settings.heartbeat >= settings.session { // a stored pair is not checked again, and would expire every member
		settings.heartbeat = max(settings.session/3, 1)
	}
	return settings
}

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
