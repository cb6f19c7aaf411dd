//go:build long

package standby

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
)

var forkedID = partition.ID{Topic: "orders"}

// fakeSide has the offsets from start to end of forkedID. All sides have the same record at an offset.
func fakeSide(t *testing.T, start, end int64) (cluster.Side, *kfake.Cluster) {
	t.Helper()
	fake := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, forkedID.Topic))
	t.Cleanup(fake.Close)
	c, err := cluster.Connect(func(...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.DisableIdempotentWrite(), kgo.RequestRetries(0))
	}, "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	for offset := range end {
		r := &kgo.Record{Topic: forkedID.Topic, Value: fmt.Append(nil, offset), Timestamp: time.Unix(4e9, 0)}
		err = errors.Join(err, c.ProduceSync(t.Context(), r).FirstErr())
	}
	known, _, topicsErr := c.Topics(t.Context())
	if err := errors.Join(err, topicsErr, fake.DeleteRecords(forkedID.Topic, forkedID.Index, start)); err != nil {
		t.Fatal(err)
	}
	return cluster.Side{Cluster: c, Known: known}, fake
}

func TestAFailbackComparesWhileEitherSideDeletes(t *testing.T) {
	for _, starts := range [][2]int64{{4, 0}, {5, 0}, {6, 0}, {0, 4}} {
		var f failback
		f.source, _ = fakeSide(t, starts[0], 6)
		f.local, _ = fakeSide(t, starts[1], 4)
		p := fork{end: 4, stable: 4, branch: 4} // listed before the deletion
		if err := f.probe(t.Context(), forkedID, &p, 6, false); err != nil || p.diverged || [2]int64{p.sourceStart, p.start} != starts {
			t.Errorf("the logs start at %v: %+v, %v", starts, p, err)
		}
	}
}

func TestAFailbackStopsAtASourceThatWasTruncated(t *testing.T) {
	var f failback
	f.source, _ = fakeSide(t, 0, 2)
	f.local, _ = fakeSide(t, 0, 4)
	if err := f.probe(t.Context(), forkedID, &fork{end: 4, stable: 4, branch: 4}, 6, false); !cluster.IsOutOfRange(err) {
		t.Errorf("got %v, want %v", err, kerr.OffsetOutOfRange)
	}
}

func TestAFailbackSavesWhileBothSidesDelete(t *testing.T) {
	var f failback
	f.source, _ = fakeSide(t, 2, 4)
	f.local, _ = fakeSide(t, 1, 6)
	var saved []int64
	err := f.eachOwn(t.Context(), forkedID, fork{end: 6, branch: 4, resume: 100}, 0, func(r *kgo.Record) error {
		saved = append(saved, r.Offset)
		return nil
	})
	if want := []int64{4, 5}; err != nil || !slices.Equal(saved, want) {
		t.Errorf("saved %v (%v), want %v", saved, err, want)
	}
}

func TestAnOperationWaitsForAnElectionButNotForAnACL(t *testing.T) {
	for answer, want := range map[*kerr.Error]error{kerr.NotLeaderForPartition: nil, kerr.TopicAuthorizationFailed: kerr.TopicAuthorizationFailed} {
		source, fake := fakeSide(t, 0, 1)
		fake.ControlKey(kmsg.ListOffsets.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
			resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: forkedID.Topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: answer.Code}}}}
			return resp, nil, true
		})
		if _, err := source.ListAll(t.Context(), cluster.HighWatermark, []partition.ID{forkedID}); !errors.Is(err, want) {
			t.Errorf("after one %s: got %v, want %v", answer.Message, err, want)
		}
	}
}
