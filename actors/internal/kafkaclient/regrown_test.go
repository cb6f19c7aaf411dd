package kafkaclient_test

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/topic/scaling"
)

// orderedTopic creates the topic o with two partitions. After regrow, its second one counts as a new
// partition that already has as many records as the old one had.
func (c *cluster) orderedTopic() (config kafkaclient.Config, regrow func()) {
	c.must(c.CreateTopic("o", 2, nil))
	var growths atomic.Int64
	c.ControlKey(kmsg.DescribeConfigs.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		history := fmt.Sprintf(`{"ordered":true,"partitions":2,"growths":[{"to":2,"at":%d,"seals":[0]}]}`, 1+growths.Load())
		response := request.ResponseKind().(*kmsg.DescribeConfigsResponse)
		response.Resources = []kmsg.DescribeConfigsResponseResource{
			{ResourceName: "o", Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: scaling.Config, Value: &history}}},
		}
		return response, nil, true
	})
	config = c.config()
	config.Topics, config.CommitLog = []string{"o"}, filepath.Join(c.t.TempDir(), "commits")
	return config, func() { growths.Add(1) }
}

func TestARegrownPartitionIsReadOnceFromItsStart(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		config, regrow := c.orderedTopic()
		m := c.join(config)
		c.produce("o", 0, "x")
		c.produce("o", 1, "a b")
		m.wants("a b x")

		regrow() // while idle
		m.wants("a b")

		regrow() // and a fetch at the old offset succeeds
		c.produce("o", 1, "c")
		m.wants("a b c")

		m.stop()
		regrow()
		config.Checkpoints = m.positions
		c.join(config).wants("a b c")
	})
}

func TestAPartitionThatARecoveryLostIsReadFromItsStart(t *testing.T) {
	for skippedEpochs, want := range map[int]string{0: "c", 1000: "a b c"} {
		scenario(t, func(_ *testing.T, c *cluster) {
			c.must(c.CreateTopic("o", 2, nil))
			for range skippedEpochs {
				c.must(c.MoveTopicPartition("o", 0, 0))
			}
			c.produce("o", 1, "a b c")
			config := c.config()
			config.Topics = []string{"o"}
			config.Checkpoints = map[kafkaclient.Partition]kafkaclient.Position{{Topic: "o", Index: 1}: {Offset: 2}}
			c.join(config).wants(want)
		})
	}
}

func TestAPartitionThatADiskSnapshotLacksIsReadFromItsStart(t *testing.T) {
	scenario(t, func(_ *testing.T, c *cluster) {
		config, _ := c.orderedTopic()
		m := c.join(config)
		c.produce("o", 0, "x")
		c.produce("o", 1, "a b")
		m.wants("a b x")

		// The cluster has forgotten the member, and its offset in the second partition.
		c.ControlKey(kmsg.OffsetFetch.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			response := request.ResponseKind().(*kmsg.OffsetFetchResponse)
			response.Groups = []kmsg.OffsetFetchResponseGroup{{Group: config.Group, Topics: []kmsg.OffsetFetchResponseGroupTopic{{
				Topic: "o", TopicID: c.TopicInfo("o").TopicID,
				Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: 1, LeaderEpoch: -1}, {Partition: 1, Offset: -1, LeaderEpoch: -1}},
			}}}}
			return response, nil, true
		})
		c.ControlKey(kmsg.Heartbeat.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
			response := request.ResponseKind().(*kmsg.HeartbeatResponse)
			response.ErrorCode = kerr.UnknownMemberID.Code
			return response, nil, true
		})
		m.wants("a b")
	})
}
