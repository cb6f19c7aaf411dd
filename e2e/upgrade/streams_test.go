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

// The first release has no streams groups.
func TestAStreamsGroupOfAnUpgradedNodeComesBackFromABackup(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForRelease(t, 1, checkStreamsGroup)
}

func checkStreamsGroup(t *testing.T, from harness.Release) {
	d := from.Data(t, "one-topic")
	m := d.Standalone("")
	d.Written(nil, func([]string) {
		m.Start()
		m.C.Create("in", 2, 1)
		m.Stop()
	})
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

	off := &kmsg.UpdateFeaturesRequest{TimeoutMillis: 30_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "streams.version", UpgradeType: 2}}}
	resp, err := off.RequestWith(t.Context(), m.C.NewClient())
	harness.Must(t, err)
	harness.Must(t, kerr.ErrorForCode(resp.ErrorCode))
	awaitStreamsRefusal(m.C, harness.StreamsJoin("app", "member", "in"), kerr.UnsupportedVersion, "switched off")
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
