//go:build long

package session

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
)

func TestALinkWaitsForTheCoordinatorsOfAKafkaThatHasJustStarted(t *testing.T) {
	kafka := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	defer kafka.Close()
	var listings, lookups atomic.Int32
	kafka.ControlKey(kmsg.ListGroups.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		return &kmsg.ListGroupsResponse{Version: req.GetVersion(), ErrorCode: kerr.CoordinatorLoadInProgress.Code}, nil, listings.Add(1) <= 2
	})
	kafka.ControlKey(kmsg.FindCoordinator.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		missing := []kmsg.FindCoordinatorResponseCoordinator{{Key: "job", NodeID: -1, ErrorCode: kerr.CoordinatorNotAvailable.Code}}
		return &kmsg.FindCoordinatorResponse{Version: req.GetVersion(), Coordinators: missing}, nil, lookups.Add(1) <= 2
	})
	source, err := cluster.Connect(func(...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...), kgo.RequestRetries(0))
	}, "")
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()

	awaitCoordinators(t.Context(), &Session{Source: source, Progress: t.Logf})
	wantEqual(t, "listings until the coordinator has loaded", listings.Load(), int32(3))
	job := cluster.Group{Name: "job", Commits: map[partition.ID]cluster.Commit{{Topic: "orders"}: {}}}
	wantError(t, "the first commit", job.CommitTo(t.Context(), source), "")
}
