package group

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group/internal/streams"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// streamsBeat is a heartbeat at its group. All checks come before the first change.
type streamsBeat struct {
	c    *streamsGroup
	r    *Request
	b    *kmsg.StreamsGroupHeartbeatRequest
	resp *kmsg.StreamsGroupHeartbeatResponse
}

func (s *State) streamsHeartbeat(r *Request, b *kmsg.StreamsGroupHeartbeatRequest) {
	resp := response[*kmsg.StreamsGroupHeartbeatResponse](r)
	resp.Status = []streams.Status{} // nil would mean "unchanged"
	c, why := s.streamsGroupFor(r.Client, b)
	if why == nil {
		why = streamsBeat{c, r, b, resp}.serve()
	}
	if why != nil {
		resp.ErrorCode, resp.ErrorMessage = why.code, new(why.text)
	}
	s.answer(r, resp)
}

// checkStreamsHeartbeat says what is wrong with a heartbeat whatever its group is.
func checkStreamsHeartbeat(b *kmsg.StreamsGroupHeartbeatRequest) string {
	byPattern := func(s kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) bool { return len(s.SourceTopicRegex) > 0 }
	switch {
	case blank(&b.MemberID):
		return "MemberId can't be empty."
	case blank(&b.Group):
		return "GroupId can't be empty."
	case blank(b.InstanceID):
		return "InstanceId can't be empty."
	case blank(b.RackID):
		return "RackId can't be empty."
	case b.MemberEpoch < leavingAWhile:
		return "MemberEpoch is invalid."
	case b.MemberEpoch == leavingAWhile && b.InstanceID == nil:
		return "InstanceId can't be null."
	case (b.ActiveTasks == nil) != (b.StandbyTasks == nil), (b.ActiveTasks == nil) != (b.WarmupTasks == nil):
		return "ActiveTasks, StandbyTasks and WarmupTasks must be sent together."
	case (b.MemberEpoch == joining) != (b.Topology != nil):
		return "Topology must be sent when (re-)joining, and only then."
	case b.MemberEpoch != joining:
		return ""
	case b.RebalanceTimeoutMillis == -1:
		return "RebalanceTimeoutMs must be provided in first request."
	case b.ActiveTasks == nil, len(b.ActiveTasks)+len(b.StandbyTasks)+len(b.WarmupTasks) > 0:
		return "The lists of tasks must be empty when (re-)joining."
	case slices.ContainsFunc(b.Topology.Subtopologies, byPattern):
		return "A streams group cannot subscribe by a regular expression. Name the topics, or use group.protocol=classic."
	}
	return ""
}

func checkStreamsMetadata(member string, d streamsMetadata) *refusal {
	if n := len(member) + d.bytes(); n > streamsMetadataMax {
		return refused(kerr.InvalidRequest, "The member's ids, endpoint and client tags take %d bytes, and the limit is %d.", n, streamsMetadataMax)
	}
	return nil
}

// streamsGroupFor returns the group of a valid heartbeat.
func (s *State) streamsGroupFor(client Client, b *kmsg.StreamsGroupHeartbeatRequest) (*streamsGroup, *refusal) {
	if problem := checkStreamsHeartbeat(b); problem != "" {
		return nil, &refusal{kerr.InvalidRequest.Code, problem}
	}
	if why := checkStreamsMetadata(b.MemberID, streamsMetadata{}.with(client, b)); why != nil {
		return nil, why
	}
	if b.MemberEpoch != joining {
		return s.findStreamsGroup(b.Group)
	}
	topology, err := streams.ParseTopology(b.Topology)
	if err != nil {
		return nil, refused(kerr.StreamsInvalidTopology, "The topology is invalid: %v.", err)
	}
	return s.openStreamsGroup(b.Group, topology)
}

func (s *State) findStreamsGroup(id string) (*streamsGroup, *refusal) {
	g := s.group(id)
	switch {
	case g == nil:
		return nil, refused(kerr.GroupIDNotFound, "Group %s not found.", id)
	case g.streams == nil:
		return nil, refused(kerr.GroupIDNotFound, "Group %s is not a streams group.", id)
	}
	return g.streams, nil
}

// openStreamsGroup creates the group if needed. An empty classic group passes its offsets on.
func (s *State) openStreamsGroup(id string, topology streams.Topology) (*streamsGroup, *refusal) {
	if g := s.existing(id); g.classic != nil && g.size() == 0 {
		g.endClassic()
		g.asStreams()
	}
	c, why := s.findStreamsGroup(id)
	switch {
	case why != nil:
		return nil, why
	case c.topologyBytes == 0:
		c.setTopology(topology)
	case topology.Epoch >= c.topology.Epoch && !reflect.DeepEqual(topology, c.topology):
		return nil, refused(kerr.InvalidRequest, "Group %s has another topology, which cannot be updated. Use a new application.id, or stop all instances and run the new topology once with group.protocol=classic.", id)
	}
	return c, nil
}

func (h streamsBeat) serve() *refusal {
	h.c.refresh()
	m, why := h.sender()
	if why != nil {
		return why
	}
	if h.b.MemberEpoch < joining {
		h.noteShutdown()
		h.leave(m)
		return nil
	}
	owned, why := h.owned(m)
	if why != nil {
		return why
	}
	metadata := m.with(h.r.Client, h.b)
	if why := checkStreamsMetadata(h.b.MemberID, metadata); why != nil {
		return why
	}
	h.noteShutdown()
	h.noteOffsets(m)
	h.update(m, metadata)
	h.c.retarget()
	reassigned := h.c.reconcile(m, owned)
	h.c.s.after(h.c.settings.session, sessionTimer, h.c.g, m.id)
	h.c.checkReadiness()
	h.respond(m, reassigned, owned)
	return nil
}

// sender returns the heartbeat's member: a new one, a known one, or the static one that it replaces.
func (h streamsBeat) sender() (*streamsMember, *refusal) {
	c, b := h.c, h.b
	m, static := c.members[b.MemberID], h.staticMember()
	switch joins := b.MemberEpoch == joining; {
	case !joins && b.InstanceID != nil && static == nil:
		return nil, refused(kerr.UnknownMemberID, "Instance id %s is unknown.", *b.InstanceID)
	case static != nil && static != m && !joins:
		return nil, refused(kerr.FencedInstanceID, "Static member %s with instance id %s was fenced by member %s.", b.MemberID, *b.InstanceID, static.id)
	case static != nil && static != m && (static.Epoch != leavingAWhile || m != nil):
		return nil, refused(kerr.UnreleasedInstanceID, "Instance id %s is owned by member %s. Stop that, or wait until its session ends.", *b.InstanceID, static.id)
	case static != nil:
		return static, nil
	case m != nil:
		return m, nil
	case !joins:
		return nil, refused(kerr.UnknownMemberID, "Member %s is not a member of group %s.", b.MemberID, c.g.id)
	case len(c.members) >= c.s.config.StreamsMaxSize:
		return nil, refused(kerr.GroupMaxSizeReached, "The streams group has reached its maximum capacity of %d members.", c.s.config.StreamsMaxSize)
	}
	return &streamsMember{id: b.MemberID}, nil
}

// staticMember returns the member with the heartbeat's instance id, if any.
func (h streamsBeat) staticMember() *streamsMember {
	if h.b.InstanceID == nil {
		return nil
	}
	if m := h.c.members[h.b.MemberID]; m != nil && nullable.OrEmpty(m.Instance) == *h.b.InstanceID {
		return m
	}
	for _, m := range h.c.members {
		if nullable.OrEmpty(m.Instance) == *h.b.InstanceID {
			return m
		}
	}
	return nil
}

// owned checks the member's epoch and the tasks that it reports.
func (h streamsBeat) owned(m *streamsMember) (streams.Assignment, *refusal) {
	owned, err := h.c.topology.Owned(h.b)
	epoch := h.b.MemberEpoch
	lostResponse := epoch == m.Previous && epoch < m.Epoch && owned != nil && m.Covers(owned)
	if epoch != joining && epoch != m.Epoch && !lostResponse {
		return nil, refused(kerr.FencedMemberEpoch, "The member has epoch %d, and the group coordinator knows it at %d. It must abandon all its tasks and rejoin.", epoch, m.Epoch)
	}
	if err != nil {
		return nil, refused(kerr.InvalidRequest, "The member's tasks are invalid: %v.", err)
	}
	for task := range owned {
		// A task that it was given may be gone, since ordered topics can shrink.
		given := m.Assigned[task] != streams.Unassigned || m.Revoking[task] != streams.Unassigned
		if !given && h.c.layout.Problem == nil && !h.c.layout.Has(task) {
			return nil, refused(kerr.InvalidRequest, "The member reports a task for a partition that the topology does not have.")
		}
	}
	return owned, nil
}

func (h streamsBeat) noteShutdown() {
	if h.b.ShutdownApplication && h.c.ShutdownBy == "" {
		h.c.ShutdownBy = h.b.MemberID
		h.c.write()
	}
}

func (h streamsBeat) noteOffsets(m *streamsMember) {
	if h.b.TaskOffsets != nil {
		m.offsets = h.c.topology.ParseOffsets(h.b.TaskOffsets)
	}
	if h.b.TaskEndOffsets != nil {
		m.endOffsets = h.c.topology.ParseOffsets(h.b.TaskEndOffsets)
	}
}

// leave removes a member, or keeps the tasks of a static one until its session ends.
func (h streamsBeat) leave(m *streamsMember) {
	c := h.c
	h.resp.MemberID, h.resp.MemberEpoch = m.id, h.b.MemberEpoch
	if h.b.MemberEpoch == leaving {
		c.fence(m)
		return
	}
	c.holders.Remove(m.Process, m.Progress)
	m.Progress = streams.Progress{Epoch: leavingAWhile, Assigned: m.Assigned}
	m.Left = c.s.wall()
	c.put(m)
	c.awaitRevocation(m)
	c.writeMember(m)
}

// update stores a member that is new or has changed, and bumps the group's epoch if that or
// anything else calls for new targets.
func (h streamsBeat) update(m *streamsMember, metadata streamsMetadata) {
	c := h.c
	if len(c.members) == 0 && c.s.wall()-c.EmptySince > restartGapMs {
		c.obstacle = obstacle{}
	}
	if len(c.members) == 0 && c.settings.initialDelay > 0 {
		c.waiting = true
		c.s.after(c.settings.initialDelay, joinTimer, c.g, "")
	}
	if c.observeInputs() || c.members[m.id] == nil || !m.samePlacement(metadata) {
		c.bumpEpoch()
	}
	if h.b.MemberEpoch != joining && reflect.DeepEqual(m.streamsMetadata, metadata) {
		return
	}
	if !reflect.DeepEqual(m.Endpoint, metadata.Endpoint) {
		c.EndpointEpoch++
		c.write()
	}
	if m.Epoch == leavingAWhile { // it is back, mostly with a new id
		c.drop(m)
		m.id, m.Epoch, m.Left = h.b.MemberID, joining, 0
	} else {
		c.holders.Remove(m.Process, m.Progress)
	}
	if h.b.MemberEpoch == joining && m.Process != metadata.Process { // another thread there may have its tasks
		m.Progress = streams.Progress{}
	}
	m.streamsMetadata = metadata
	c.put(m)
	c.writeMember(m)
}
