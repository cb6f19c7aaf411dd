package kafkaclient_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/topic/scaling"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

var firstOfT = kafkaclient.Partition{Topic: "t"}

// secondCopy follows the copy 1, which had a marker after its only record.
func (c *cluster) secondCopy() *topiccopy.Copy {
	client := c.client(kgo.ConsumeTopics("t"))
	defer client.Close()
	only := client.PollRecords(context.Background(), 1).Records()[0]
	return &topiccopy.Copy{Created: 2, Origins: topiccopy.Origins{
		Earlier: []topiccopy.Earlier{{Created: 1, Shifts: []topiccopy.Shift{{End: 2, SourceEnd: 1, Last: topiccopy.AnchorOf(only)}}}},
	}}
}

// describeCopy has the broker describe t as what is stored in the result, or refuse with refusal while that is nil.
func (c *cluster) describeCopy(refusal *kerr.Error) *atomic.Pointer[topiccopy.Copy] {
	now := new(atomic.Pointer[topiccopy.Copy])
	c.ControlKey(kmsg.DescribeConfigs.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		response := request.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resource := kmsg.DescribeConfigsResponseResource{ResourceName: "t", ErrorCode: refusal.Code}
		if described := now.Load(); described != nil {
			text, _ := json.Marshal(scaling.History{Partitions: 1, Copy: *described})
			resource.ErrorCode = 0
			for _, name := range request.(*kmsg.DescribeConfigsRequest).Resources[0].ConfigNames {
				resource.Configs = append(resource.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: new(string(text))})
			}
		}
		response.Resources = append(response.Resources, resource)
		return response, nil, true
	})
	return now
}

func TestAPositionFromAnotherClusterHoldsInASecondCopyAcrossRestarts(t *testing.T) {
	for _, stored := range []bool{true, false} { // false: the first run ends before its checkpoint is stored
		scenario(t, func(t *testing.T, c *cluster) {
			config := c.config("auto.offset.reset=earliest")
			c.produce("t", 0, "a b c")
			m := c.join(config)
			m.wants("a b c")
			m.stop()

			c.describeCopy(kerr.UnknownTopicOrPartition).Store(c.secondCopy())
			config.Checkpoints, config.CommitLog = m.positions, filepath.Join(t.TempDir(), "commits")
			c.must(os.WriteFile(config.CommitLog, []byte(`{"t/0":{"before":3,"now":3,"cluster":"the source"}}`), 0o600))
			if stored {
				m = c.join(config)
				m.wants("")
				m.stop()
				if at, ok := m.positions[firstOfT]; ok {
					config.Checkpoints[firstOfT] = at
				}
			} else {
				c.runWithoutSettling(config)
			}
			c.produce("t", 0, "d")
			c.join(config).wants("d")
		})
	}
}

func (c *cluster) runWithoutSettling(config kafkaclient.Config) {
	ctx, cancel := context.WithTimeout(context.Background(), quiet)
	defer cancel()
	c.must(kafkaclient.NewConsumer(config).Run(ctx, 100, func(kafkaclient.Batch) error { return nil }))
}

// copiedAgain follows a copy that was never promoted.
func copiedAgain(mirroring bool) *topiccopy.Copy {
	return &topiccopy.Copy{Created: 2, Mirroring: mirroring, Origins: topiccopy.Origins{SourceEnds: []int64{3}}}
}

func TestLatestSkipsNothingWhileALinkMayOweTheGroupItsOffset(t *testing.T) {
	for now, want := range map[*topiccopy.Copy]string{copiedAgain(true): "a b c", copiedAgain(false): "", {Created: 1, Mirroring: true}: ""} {
		scenario(t, func(_ *testing.T, c *cluster) {
			c.describeCopy(kerr.UnknownTopicOrPartition).Store(now)
			c.produce("t", 0, "a b c")
			c.join(c.config()).wants(want)
			c.wantCommitted(3)
		})
	}
}

func TestAPositionWithoutARecordToCompareGoesBackInASecondCopy(t *testing.T) {
	scenario(t, func(_ *testing.T, c *cluster) {
		c.describeCopy(kerr.UnknownTopicOrPartition).Store(copiedAgain(true))
		config := c.config()
		config.Checkpoints = map[kafkaclient.Partition]kafkaclient.Position{firstOfT: {Offset: 2, Epoch: -1, Copy: 1}}
		c.produce("t", 0, "a b c")
		c.join(config).wants("a b c")
	})
}

func TestACheckpointOfAnEarlierReleaseNoticesACopyThatIsNotOnRecord(t *testing.T) {
	for epoch, want := range map[int32]string{1: "c", 1000: "a b c"} { // 1000: after a promotion
		scenario(t, func(_ *testing.T, c *cluster) {
			c.describeCopy(kerr.UnknownTopicOrPartition).Store(&topiccopy.Copy{Created: 2, Mirroring: true})
			c.ShufflePartitionLeaders() // it begins epoch 1
			config := c.config()
			config.Checkpoints = map[kafkaclient.Partition]kafkaclient.Position{firstOfT: {Offset: 2, Epoch: epoch}}
			c.produce("t", 0, "a b c")
			c.join(config).wants(want)
		})
	}
}

func TestAShiftedPositionHoldsOnlyInACopyThatHasTheSourcesLastRecord(t *testing.T) {
	for _, same := range []bool{true, false} {
		scenario(t, func(_ *testing.T, c *cluster) {
			c.produce("t", 0, "a b c")
			now, want := c.secondCopy(), "b c"
			if !same {
				now.Earlier[0].Shifts[0].Last.Sum++
				want = "a b c"
			}
			c.describeCopy(kerr.UnknownTopicOrPartition).Store(now)
			config := c.config()
			config.Checkpoints = map[kafkaclient.Partition]kafkaclient.Position{firstOfT: {Offset: 2, Epoch: -1, Copy: 1}}
			c.join(config).wants(want)
		})
	}
}
