package group

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// The memory of groups is bounded by refusing requests that add to it. Nothing that is in the
// log is dropped, so the next coordinator has all that this one had.

// How full the node's pool may get by each kind of request. New groups stop first: that leaves
// room for the groups of a node that fails, and for consumers that restart.
const (
	shareForNewGroups = 2.0 / 3
	shareForAdditions = 1.0 // members and offsets of a group that exists
	shareForUpdates   = 1.5 // of a member or an offset that exists
)

var errNoMemory = errors.New("the node has no memory for more group state: delete unused groups, lower offsets.retention.minutes or raise --memory-budget")

// growth is what a request may add to the state.
type growth struct {
	group string
	bytes int
	adds  bool // a member or an offset
	// assigns says that the coordinator will assign the partitions of a group's first member,
	// which bytes does not include.
	assigns bool
}

// admit reports whether there is memory for a request, and refuses it if not.
func (a *Actor) admit(r *Request, need growth) bool {
	if need.bytes <= 0 {
		return true
	}
	share := shareForUpdates
	if a.state.group(need.group) == nil {
		share, need.bytes = shareForNewGroups, need.bytes+groupBytes+len(need.group)
	} else if need.adds {
		share = shareForAdditions
	}
	if a.meter.Admit(int64(need.bytes), share) {
		return true
	}
	if a.Memory.Refused() {
		a.Logger.Warn("refusing a group's request", "group", fmt.Sprintf("%.200s", need.group), "request", kmsg.NameForKey(r.Body.Key()), "err", errNoMemory)
	}
	a.reply(Answer{r, refuseForMemory(r.Body)})
	return false
}

func refuseForMemory(body kmsg.Request) kmsg.Response {
	switch body.(type) {
	case *kmsg.OffsetCommitRequest, *kmsg.TxnOffsetCommitRequest:
		return refuse(body, kerr.InvalidCommitOffsetSize.Code)
	}
	resp := refuse(body, kerr.GroupMaxSizeReached.Code)
	switch r := resp.(type) {
	case *kmsg.ConsumerGroupHeartbeatResponse:
		r.ErrorMessage = new(errNoMemory.Error())
	case *kmsg.ShareGroupHeartbeatResponse:
		r.ErrorMessage = new(errNoMemory.Error())
	case *kmsg.StreamsGroupHeartbeatResponse:
		r.ErrorMessage = new(errNoMemory.Error())
	case *kmsg.AlterShareGroupOffsetsResponse:
		r.ErrorMessage = new(errNoMemory.Error())
	}
	return resp
}

// growthOf estimates what r adds. It is nothing for the heartbeats and commits of a steady group.
func (s *State) growthOf(r *Request) growth {
	switch b := r.Body.(type) {
	case *kmsg.JoinGroupRequest:
		return s.joinGrowth(r, b)
	case *kmsg.SyncGroupRequest:
		need := growth{group: b.Group}
		for _, a := range b.GroupAssignment {
			need.bytes += len(a.MemberAssignment)
		}
		return need
	case *kmsg.ConsumerGroupHeartbeatRequest:
		names := len(r.Client.ID) + len(nullable.OrEmpty(b.InstanceID)) + len(nullable.OrEmpty(b.RackID))
		return s.heartbeatGrowth(b.Group, b.MemberID, b.MemberEpoch, names, subscriptionBytes(b.SubscribedTopicNames, nullable.OrEmpty(b.SubscribedTopicRegex)))
	case *kmsg.ShareGroupHeartbeatRequest:
		return s.heartbeatGrowth(b.GroupID, b.MemberID, b.MemberEpoch, len(r.Client.ID)+len(nullable.OrEmpty(b.RackID)), subscriptionBytes(b.SubscribedTopicNames, ""))
	case *kmsg.StreamsGroupHeartbeatRequest:
		return s.streamsGrowth(r, b)
	case *kmsg.OffsetCommitRequest:
		need := growth{group: b.Group}
		for _, t := range b.Topics {
			for _, p := range t.Partitions {
				s.addOffset(&need, t.Topic, t.TopicID, p.Partition, p.Metadata, false)
			}
		}
		return need
	case *kmsg.TxnOffsetCommitRequest:
		need := growth{group: b.Group, bytes: setBytes}
		for _, t := range b.Topics {
			for _, p := range t.Partitions {
				s.addOffset(&need, t.Topic, t.TopicID, p.Partition, p.Metadata, true)
			}
		}
		return need
	case *kmsg.AlterShareGroupOffsetsRequest:
		need := growth{group: b.GroupID, bytes: shareStateBytes}
		for _, t := range b.Topics {
			for _, p := range t.Partitions {
				state, _ := requestedState(p) // an invalid one is refused later
				need.bytes += shareStateBytes + len(state.Batches)*shareBatchBytes
			}
		}
		return need
	}
	return growth{}
}

func (s *State) joinGrowth(r *Request, b *kmsg.JoinGroupRequest) growth {
	m := member{id: b.MemberID, instance: b.InstanceID, clientID: r.Client.ID, protocols: b.Protocols}
	need := growth{group: b.Group, bytes: m.bytes(), adds: true}
	switch g := s.group(b.Group); {
	case g == nil:
	case g.consumer != nil:
		need.adds = g.consumer.members[b.MemberID] == nil
	case g.classic != nil && g.classic.members[b.MemberID] != nil:
		need.bytes, need.adds = need.bytes-g.classic.members[b.MemberID].bytes(), false
	}
	return need
}

func (s *State) heartbeatGrowth(group, id string, epoch int32, names, subscription int) growth {
	g := s.group(group)
	switch {
	case epoch < joining:
	case g != nil && g.consumer != nil && g.consumer.members[id] != nil:
		m := g.consumer.members[id]
		return growth{group: group, bytes: subscription - subscriptionBytes(m.Topics, m.Regex)}
	case g != nil && g.share != nil && g.share.members[id] != nil:
		return growth{group: group, bytes: subscription - subscriptionBytes(g.share.members[id].Topics, "")}
	case epoch == joining:
		return growth{group: group, bytes: memberBytes + len(id) + names + subscription, adds: true, assigns: g == nil || g.size() == 0}
	}
	return growth{}
}

// addOffset adds a commit to need. One in a transaction is kept beside the committed offset.
func (s *State) addOffset(need *growth, topic string, id TopicID, partition int32, metadata *string, txn bool) {
	tp, _, code := s.target(committer{}, topic, id, partition, metadata)
	if code != 0 {
		return
	}
	var old *commit
	if g := s.group(need.group); g != nil {
		old = g.offsets[tp]
	}
	need.adds = need.adds || old == nil
	need.bytes += len(nullable.OrEmpty(metadata))
	if old == nil || txn {
		need.bytes += offsetBytes + len(tp.topic)
	} else {
		need.bytes -= len(old.metadata)
	}
}
