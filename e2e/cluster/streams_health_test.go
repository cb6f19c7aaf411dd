package cluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// joinWords joins the streams group words, which reads the topic lines and wants five replicas of its changelog.
func joinWords() *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: "words", MemberID: "m", ProcessID: new("p"), RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"lines"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "counts", ReplicationFactor: 5}}},
		}},
	}
}

// leaveGroupUnready gives a standalone node an unready streams group, until its member's session ends.
func leaveGroupUnready(t *testing.T, n *harness.Node, kafka string) {
	client := harness.NewClient(t, kgo.SeedBrokers(kafka))
	harness.Until(t, "the streams group has its metric", func() bool {
		kadm.NewClient(client).FindGroupCoordinators(t.Context(), "words")
		_, _ = joinWords().RequestWith(t.Context(), client.SeedBrokers()[0]) // the next one may succeed
		return strings.Contains(n.Get("/metrics"), "sluice_streams_group_not_ready{")
	})
}

func TestEveryNodeWarnsOfAStreamsGroupThatIsNotReady(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("lines", 2, 3)
	join := joinWords()
	var coordinator *harness.Member
	untilHealth := func(warns bool) {
		for _, m := range c.Nodes[1:] {
			harness.Until(t, "cluster health follows the group on "+m.Name(), func() bool {
				found := c.Admin().FindGroupCoordinators(t.Context(), "words")["words"]
				if found.Err != nil {
					return false
				}
				coordinator = c.Nodes[found.NodeID]
				_, _ = join.RequestWith(t.Context(), c.Client().Broker(coordinator.Number)) // the next one may succeed
				out := m.Do("cluster", "health", "--wait", "1m")                            // which must exit with 0
				return strings.Contains(out, `streams group "words" is not ready: Internal topics are missing: counts, and cannot be created`) == warns
			})
		}
	}
	untilHealth(true)
	for path, want := range map[string]string{
		"/metrics":                 `sluice_streams_group_not_ready{cause="missing_internal_topics",group="words"`,
		"/api/v1/status":           `"unreadyGroups"`,
		"/api/v1/overview":         `"subject":"group:words"`,
		"/api/v1/group?name=words": `"notReady"`,
	} {
		harness.Until(t, path+" has "+want, func() bool { return strings.Contains(strings.ReplaceAll(coordinator.Is().Get(path), " ", ""), want) })
	}
	if out := coordinator.Do("health"); !strings.Contains(out, "warning: group/words: ") {
		t.Errorf("the coordinator's health has no warning:\n%s", out)
	}
	c.Create("counts", 2, 3)
	untilHealth(false)
}
