package kafkaclient_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

func TestRecordsWaitUntilTheirCopyIsKnown(t *testing.T) {
	scenario(t, func(_ *testing.T, c *cluster) {
		now := c.describeCopy(kerr.UnknownTopicOrPartition)
		now.Store(&topiccopy.Copy{Created: 1})
		m := c.join(c.config())
		c.produce("t", 0, "a b")
		m.wants("a b")

		now.Store(nil)
		c.produce("t", 0, "c")
		m.wants("")
		now.Store(c.secondCopy())
		m.wants("b c")
	})
}

func TestACheckpointOfAnEarlierReleaseWaitsUntilTheCopyIsKnown(t *testing.T) {
	scenario(t, func(_ *testing.T, c *cluster) {
		now, config := c.describeCopy(kerr.UnknownTopicOrPartition), c.config()
		config.Checkpoints = map[kafkaclient.Partition]kafkaclient.Position{firstOfT: {Offset: 2, Epoch: -1}}
		c.produce("t", 0, "a b c")
		m := c.join(config)
		m.wants("")
		now.Store(c.secondCopy())
		m.wants("b c")
	})
}

func TestAUserWhoMayNotDescribeConfigsReadsOn(t *testing.T) {
	scenario(t, func(_ *testing.T, c *cluster) {
		c.describeCopy(kerr.TopicAuthorizationFailed)
		config := c.config()
		config.Checkpoints = map[kafkaclient.Partition]kafkaclient.Position{firstOfT: {Offset: 2, Epoch: -1, Copy: 1}}
		c.produce("t", 0, "a b c")
		c.join(config).wants("c")
	})
}
