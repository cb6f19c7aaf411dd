package group

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group/internal/streams"
)

func (h streamsBeat) respond(m *streamsMember, reassigned bool, owned streams.Assignment) {
	c, resp := h.c, h.resp
	resp.MemberID, resp.MemberEpoch = m.id, m.Epoch
	resp.HeartbeatIntervalMillis = int32(c.settings.heartbeat)
	resp.TaskOffsetIntervalMillis = int32(c.settings.taskOffsetInterval)
	resp.AcceptableRecoveryLag = c.settings.recoveryLag
	// A member whose report differs may have missed a response.
	differs := owned != nil && !maps.Equal(owned, m.Assigned)
	if reassigned || differs || !m.answered || h.b.MemberEpoch == joining {
		tasks := c.topology.Wire(m.Assigned)
		resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks = tasks.ActiveTasks, tasks.StandbyTasks, tasks.WarmupTasks
	}
	m.answered = true
	resp.EndpointInformationEpoch = c.EndpointEpoch
	if h.b.EndpointInformationEpoch != c.EndpointEpoch || h.b.MemberEpoch == joining && c.EndpointEpoch > 0 {
		resp.PartitionsByUserEndpoint = c.endpoints()
	}
	resp.Status = append(resp.Status, h.statuses(m)...)
	if len(c.layout.Missing) > 0 && h.r.MissingTopics != nil {
		h.r.MissingTopics(c.layout.Missing)
	}
}

func (h streamsBeat) statuses(m *streamsMember) (list []streams.Status) {
	c := h.c
	if m.TopologyEpoch < c.topology.Epoch {
		list = append(list, streams.NewStatus(streams.StaleTopology, "The member has topology epoch %d, and the group has %d.", m.TopologyEpoch, c.topology.Epoch))
	}
	if c.waiting {
		list = append(list, streams.NewStatus(streams.AssignmentDelayed, "The assignment waits for streams.initial.rebalance.delay.ms."))
	} else if c.TargetEpoch < c.Epoch {
		list = append(list, streams.NewStatus(streams.AssignmentDelayed, "The assignment waits for streams.assignment.interval.ms."))
	}
	if c.layout.Problem != nil {
		list = append(list, *c.layout.Problem)
	}
	if c.ShutdownBy != "" {
		list = append(list, streams.NewStatus(streams.ShutdownApplication, "Member %.200s has failed, and asks the whole application to shut down.", c.ShutdownBy))
	}
	var missing []string
	for _, tag := range c.settings.clientTags {
		if _, has := m.Tags[tag]; !has && tag != "" {
			missing = append(missing, "client.tag."+tag)
		}
	}
	if len(missing) > 0 && h.b.Version >= 1 { // older clients fail on this code
		list = append(list, streams.NewStatus(streams.MissingClientTags, "The group expects client tags: set %.1000s.", strings.Join(missing, ", ")))
	}
	return list
}

// endpoints tells where to send interactive queries. As in Kafka there is an entry for each member.
func (c *streamsGroup) endpoints() []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint {
	list := []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint{}
	for _, m := range c.sortedMembers() {
		if m.Endpoint == nil {
			continue
		}
		e := kmsg.NewStreamsGroupHeartbeatResponsePartitionsByUserEndpoint()
		e.UserEndpoint = kmsg.Endpoint{Host: m.Endpoint.Host, Port: m.Endpoint.Port}
		active := c.topology.Partitions(m.Assigned.Tasks(streams.Active), c.s.partitionCount)
		for _, topic := range slices.Sorted(maps.Keys(active)) {
			e.ActivePartitions = append(e.ActivePartitions,
				kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition{Topic: topic, Partitions: active[topic]})
		}
		standby := c.topology.Partitions(m.Assigned.Tasks(streams.Standby), c.s.partitionCount)
		for _, topic := range slices.Sorted(maps.Keys(standby)) {
			e.StandbyPartitions = append(e.StandbyPartitions,
				kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition{Topic: topic, Partitions: standby[topic]})
		}
		list = append(list, e)
	}
	return list
}

// topologyDescriptionNotStored is the status that Kafka gives without a plugin for descriptions.
const topologyDescriptionNotStored = 1

// streamsDescribe serves StreamsGroupDescribe.
func (s *State) streamsDescribe(r *Request, b *kmsg.StreamsGroupDescribeRequest) {
	resp := response[*kmsg.StreamsGroupDescribeResponse](r)
	for _, id := range b.Groups {
		e := kmsg.NewStreamsGroupDescribeResponseGroup()
		e.Group = id
		switch c, why := s.findStreamsGroup(id); {
		case id == "":
			e.ErrorCode = kerr.InvalidGroupID.Code
		case why != nil:
			e.ErrorCode, e.ErrorMessage = why.code, new(why.text)
		default:
			c.describe(&e)
			if b.IncludeAuthorizedOperations {
				e.AuthorizedOperations = allowed
			}
			if b.IncludeTopologyDescription {
				e.TopologyDescriptionStatus = topologyDescriptionNotStored
			}
		}
		resp.Groups = append(resp.Groups, e)
	}
	s.answer(r, resp)
}

func (c *streamsGroup) describe(e *kmsg.StreamsGroupDescribeResponseGroup) {
	c.refresh()
	e.State, e.Epoch, e.AssignmentEpoch, e.AssignorName = c.stateName(), c.Epoch, c.TargetEpoch, new("sticky")
	e.Topology = c.topology.Describe(c.layout)
	for _, m := range c.sortedMembers() {
		e.Members = append(e.Members, m.describe(c.topology))
	}
}

func (m *streamsMember) describe(t streams.Topology) kmsg.StreamsGroupDescribeResponseGroupMember {
	d := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: m.id, MemberEpoch: m.Epoch, InstanceID: m.Instance, RackID: m.Rack,
		ClientID: m.ClientID, ClientHost: m.ClientHost, TopologyEpoch: m.TopologyEpoch, ProcessID: m.Process,
		TaskOffsets: t.WireOffsets(m.offsets), TaskEndOffsets: t.WireOffsets(m.endOffsets),
		Assignment: t.Wire(m.Assigned), TargetAssignment: t.Wire(m.Target),
	}
	if m.Endpoint != nil {
		d.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: m.Endpoint.Host, Port: m.Endpoint.Port}
	}
	for _, key := range slices.Sorted(maps.Keys(m.Tags)) {
		d.ClientTags = append(d.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: key, Value: m.Tags[key]})
	}
	return d
}
