package upgrade

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestStreamsGroupsWaitUntilEveryNodeIsUpgraded(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	for _, m := range c.Others() {
		m.Wrap = harness.AsReleased(t)
	}
	c.StartAll()
	c.Create("in", 2, 3)
	join := harness.StreamsJoin("app", "member", "in")
	for _, m := range c.Others() {
		if m.Number > 1 {
			awaitStreamsRefusal(c, join, kerr.CoordinatorLoadInProgress, m.Name()+" runs an older version")
		}
		m.Stop()
		m.Wrap = nil
		m.Start()
		c.AwaitInSync("in", 2, 3)
	}
	awaitStreamsTasks(c, join)

	off := &kmsg.UpdateFeaturesRequest{TimeoutMillis: 30_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "streams.version", UpgradeType: 2}}}
	resp, err := off.RequestWith(t.Context(), c.NewClient())
	harness.Must(t, err)
	harness.Must(t, kerr.ErrorForCode(resp.ErrorCode))
	awaitStreamsRefusal(c, join, kerr.UnsupportedVersion, "switched off")
}

func TestAStreamsGroupOfAnUpgradedNodeComesBackFromABackup(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	m := harness.Standalone(t)
	m.Wrap = harness.AsReleased(t)
	m.Start()
	m.C.Create("in", 2, 1)
	m.Stop()
	m.Wrap = nil
	m.Start()
	epoch := awaitStreamsTasks(m.C, harness.StreamsJoin("app", "member", "in"))
	m.BackUp()
	m.LoseDisk()
	m.Restore()
	m.Start()
	awaitStreamsTasks(m.C, &kmsg.StreamsGroupHeartbeatRequest{Group: "app", MemberID: "member", MemberEpoch: epoch, RebalanceTimeoutMillis: -1})
	if inventory := m.Do("cluster", "inventory", "-o", "json"); !strings.Contains(inventory, "streams.version") {
		t.Errorf("the inventory lacks streams.version:\n%s", inventory)
	}
}

func awaitStreamsRefusal(c *harness.Cluster, beat *kmsg.StreamsGroupHeartbeatRequest, code *kerr.Error, why string) {
	node := c.NewClient().Broker(1)
	harness.Until(c.T, fmt.Sprintf("a member gets %s: %s", code.Message, why), func() bool {
		resp, err := beat.RequestWith(c.T.Context(), node)
		return err == nil && resp.ErrorCode == code.Code && strings.Contains(*cmp.Or(resp.ErrorMessage, new("")), why)
	})
}

func awaitStreamsTasks(c *harness.Cluster, beat *kmsg.StreamsGroupHeartbeatRequest) (epoch int32) {
	client := c.NewClient()
	harness.Until(c.T, "the member has its tasks", func() bool {
		resp, err := harness.AskCoordinator[*kmsg.StreamsGroupHeartbeatResponse](c.T.Context(), client, beat.Group, beat)
		if err != nil {
			return false
		}
		epoch = resp.MemberEpoch
		return len(resp.ActiveTasks) > 0
	})
	return epoch
}
