package cutover

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/sharestate"
)

// shareProgress is what a cluster tells of a share group in one partition.
type shareProgress struct {
	sharestate.State
	// Whole is false if the cluster has told only the start offset and the lag.
	Whole bool
	Lag   int64 // -1 if unknown

	topicID     [16]byte
	leaderEpoch int32
}

// groupProgress has the partitions that a share group has been assigned.
type groupProgress map[partition.ID]shareProgress

// describeShareGroup needs Describe on the group and its topics. Only sluice answers with whole states.
// A group that does not exist has no partitions.
func describeShareGroup(ctx context.Context, client kmsg.Requestor, name string, wanted func(partition.ID) bool) (groupProgress, error) {
	asked := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name}
	asked.UnknownTags.Set(sharestate.Tag, nil)
	req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{asked}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if len(resp.Groups) != 1 {
		return nil, errIncomplete
	}
	if err := kerr.ErrorForCode(resp.Groups[0].ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, err
	}
	group := groupProgress{}
	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			id := partition.ID{Topic: t.Topic, Index: p.Partition}
			if !wanted(id) {
				continue
			}
			encoded, whole := sharestate.Tagged(&p.UnknownTags)
			state, err := sharestate.Decode(p.StartOffset, encoded)
			if err = cmp.Or(kerr.ErrorForCode(p.ErrorCode), err); err != nil {
				return nil, fmt.Errorf("%s: %w", id, err)
			}
			group[id] = shareProgress{State: state, Whole: whole, Lag: p.Lag, topicID: t.TopicID, leaderEpoch: max(p.LeaderEpoch, 0)}
		}
	}
	return group, nil
}

var errIncomplete = errors.New("the broker's response is incomplete")

// Resume returns the state with which a group that has begun goes on in a copy of the partition.
// end is the log's end offset from before Describe. Unless exact, the group may repeat records.
// It never skips one.
func (p shareProgress) Resume(end int64) (state sharestate.State, exact bool) {
	if p.Whole {
		state = p.Before(end)
		// Otherwise the start offset stays the source's: a copy back of another one would erase the batches there.
		if advanced := state.Advanced(); advanced.Complete() == 0 {
			state = advanced
		}
		return state, true
	}
	if p.Lag == 0 || p.Start >= end {
		return sharestate.State{Start: end}, true
	}
	return p.State, p.Lag == end-p.Start
}

// Repeats counts the offsets that a group would get again if only its start offset were copied.
func (p shareProgress) Repeats(end int64) int64 {
	if p.Whole || p.Start < 0 {
		return p.Complete()
	}
	return max(end-p.Start-max(p.Lag, 0), 0)
}

// writeShareState replaces the state of a group without members. The client must be a node's own.
func writeShareState(ctx context.Context, client kmsg.Requestor, name string, id partition.ID, state sharestate.State) error {
	p := kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: id.Index, StartOffset: state.Start}
	state.AddTo(&p.UnknownTags)
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: id.Topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{p}}
	req := kmsg.AlterShareGroupOffsetsRequest{GroupID: name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}}
	resp, err := req.RequestWith(ctx, client)
	switch {
	case err != nil:
		return err
	case resp.ErrorCode != 0:
		return kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return errIncomplete
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// shareStates are those of one group.
type shareStates map[partition.ID]sharestate.State

// shareMove says how a group goes on in the copies of its partitions.
type shareMove struct {
	States shareStates
	// Inexact are the partitions in which it may get acknowledged records again.
	Inexact []partition.ID
	// NotBegun are those in which neither cluster has a start offset for it. They are not in States.
	NotBegun []partition.ID
}

// planShareMove decides the move of a group from the source to here, for partitions that end at ends.
func planShareMove(source, here groupProgress, ends map[partition.ID]int64) shareMove {
	subscribed := map[string]bool{}
	for id := range source {
		subscribed[id.Topic] = true
	}
	move := shareMove{States: shareStates{}}
	for id, end := range ends {
		theirs, assigned := source[id]
		ours, known := here[id]
		switch {
		case !subscribed[id.Topic]:
		case !assigned: // added while the group had no members; Kafka begins it at 0
			move.States[id] = sharestate.State{}
		case theirs.Start >= 0:
			state, exact := theirs.Resume(end)
			move.States[id] = state
			if !exact {
				move.Inexact = append(move.Inexact, id)
			}
		case !known || ours.Start < 0:
			move.NotBegun = append(move.NotBegun, id)
		case !theirs.Whole && ours.Start < end: // Kafka also describes a failure of its share coordinator as -1
			move.Inexact = append(move.Inexact, id)
		}
	}
	return move
}

// Pending returns the partitions in which here has another state, and is not further.
func (s shareStates) Pending(here groupProgress) (ids []partition.ID) {
	for id, state := range s {
		if ours, known := here[id]; !known || ours.Start <= state.Start && !ours.Equal(state) {
			ids = append(ids, id)
		}
	}
	return ids
}
