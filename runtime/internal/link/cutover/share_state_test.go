package cutover

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/sharestate"
)

var jobs = partition.ID{Topic: "jobs"}

func accepted(first, last int64) sharestate.Batch {
	return sharestate.Batch{First: first, Last: last, State: sharestate.Acknowledged, Deliveries: 1}
}

func whole(start int64, batches ...sharestate.Batch) shareProgress {
	return shareProgress{State: sharestate.State{Start: start, Batches: batches}, Whole: true}
}

func described(start, lag int64) shareProgress {
	return shareProgress{State: sharestate.State{Start: start}, Lag: lag}
}

func TestAGroupResumesExactlyOrIsNamed(t *testing.T) {
	released := sharestate.Batch{First: 5, Last: 6, Deliveries: 2}
	for name, c := range map[string]struct {
		source, want shareProgress
		exact        bool
	}{
		"drained":                 {whole(0, accepted(0, 9)), whole(10), true},
		"half read":               {whole(0, accepted(0, 4), released), whole(5, released), true},
		"with a hole":             {whole(0, accepted(0, 4), accepted(7, 8)), whole(0, accepted(0, 4), accepted(7, 8)), true},
		"beyond the copy":         {whole(2, accepted(8, 11), accepted(14, 15)), whole(2, accepted(8, 9)), true},
		"no lag":                  {described(3, 0), whole(10), true},
		"all of the rest is lag":  {described(3, 7), whole(3), true},
		"some of the rest is lag": {described(3, 2), whole(3), false},
		"unknown lag":             {described(3, -1), whole(3), false},
		"unknown lag at the end":  {described(10, -1), whole(10), true},
	} {
		move := planShareMove(groupProgress{jobs: c.source}, nil, map[partition.ID]int64{jobs: 10})
		if !move.States[jobs].Equal(c.want.State) || (len(move.Inexact) == 0) != c.exact {
			t.Errorf("%s: got %+v, want %+v, exact: %t", name, move, c.want.State, c.exact)
		}
	}
}

func TestAPartitionWithoutAStartOffsetSkipsNothing(t *testing.T) {
	added := partition.ID{Topic: "jobs", Index: 1}
	source, ends := groupProgress{jobs: described(-1, -1)}, map[partition.ID]int64{jobs: 10, added: 10, {Topic: "other"}: 10}
	move := planShareMove(source, nil, ends)
	if state, ok := move.States[added]; !ok || state.Start != 0 || len(move.States) != 1 || !slices.Equal(move.NotBegun, []partition.ID{jobs}) {
		t.Errorf("got %+v, want only the added partition at 0, and the first not begun", move)
	}
	if move = planShareMove(source, groupProgress{jobs: whole(4)}, ends); len(move.NotBegun) > 0 || len(move.Inexact) != 1 {
		t.Errorf("a start offset that the source no longer tells: got %+v, want it inexact", move)
	}
}

func TestOnlyAStateThatDiffersAndIsNotFurtherIsWritten(t *testing.T) {
	source := whole(3, accepted(5, 6))
	for _, c := range []struct {
		here groupProgress
		want int
	}{{nil, 1}, {groupProgress{jobs: whole(3)}, 1}, {groupProgress{jobs: source}, 0}, {groupProgress{jobs: whole(4)}, 0}} {
		if got := (shareStates{jobs: source.State}).Pending(c.here); len(got) != c.want {
			t.Errorf("with %+v here: got %v, want %d partitions", c.here, got, c.want)
		}
	}
}

// shareCoordinator treats leader epochs as Kafka 4.4 does. It has one for each partition of a topic.
type shareCoordinator []int32

func (epochs shareCoordinator) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	var topic kmsg.ReadShareGroupStateResponseTopic
	for _, p := range req.(*kmsg.ReadShareGroupStateRequest).Topics[0].Partitions {
		answer := kmsg.ReadShareGroupStateResponseTopicPartition{Partition: p.Partition, StartOffset: 7}
		if p.LeaderEpoch < epochs[p.Partition] {
			answer.ErrorCode = kerr.FencedLeaderEpoch.Code
		}
		epochs[p.Partition] = max(epochs[p.Partition], p.LeaderEpoch)
		topic.Partitions = append(topic.Partitions, answer)
	}
	return &kmsg.ReadShareGroupStateResponse{Topics: []kmsg.ReadShareGroupStateResponseTopic{topic}}, nil
}

func TestAReadNeverRaisesKafkasLeaderEpoch(t *testing.T) {
	reset := partition.ID{Topic: "jobs", Index: 1}
	group, epochs := groupProgress{jobs: {leaderEpoch: 2}, reset: {}}, shareCoordinator{2, 5}
	err := group.readFrom(t.Context(), epochs, "workers", []partition.ID{jobs, reset})
	if err != nil || group[jobs].Start != 7 || group[reset].Start != 7 || !slices.Equal(epochs, shareCoordinator{2, 5}) {
		t.Errorf("got %+v (%v) and epochs %v, want both partitions at 7 and epochs 2 and 5", group, err, epochs)
	}
}
