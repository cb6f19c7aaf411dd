package group_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/internal/partitiontest"
)

// beforeOrders is the world of a node whose metadata lags.
type beforeOrders struct{ orders }

func (beforeOrders) Topic(string) (group.Topic, bool) { return group.Topic{}, false }

func TestACoordinatorWhoseMetadataLagsKeepsTheOffsetsOfANewTopic(t *testing.T) {
	n := newNode(t)
	n.loaded()
	ask[*kmsg.OffsetCommitResponse](n, commitRequest(8, 42))
	n.Stop(n.group.PID())

	var synced atomic.Bool
	var err error
	n.group, err = group.Start(n, group.Env{
		Tree: n.Tree, Logger: partitiontest.Quiet, Config: config(), Log: n.log,
		World: func() group.World {
			if synced.Load() {
				return orders{}
			}
			return beforeOrders{}
		},
		SyncWorld: func(context.Context) error {
			synced.Store(true)
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	n.loaded()
	if got := n.fetch(false).Offset; got != 42 {
		t.Errorf("the group is at %d, want 42", got)
	}
}
