package kafkaclient_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// memoryState is a kafkaclient.State.
type memoryState struct{ value atomic.Value }

func (s *memoryState) Load() ([]byte, bool, error) {
	value, found := s.value.Load().([]byte)
	return value, found, nil
}

func (s *memoryState) Save(value []byte) { s.value.Store(value) }

// commitAsLink commits without a leader epoch, as tools do too.
func (c *cluster) commitAsLink(offset int64) {
	c.admin(func(admin *kadm.Client) error {
		offsets := kadm.Offsets{}
		offsets.AddOffset("t", 0, offset, -1)
		return admin.CommitAllOffsets(context.Background(), "g", offsets)
	})
}

// afterRollback is a second copy of a source that had the first record of t at the rollback, unless it is lost.
func (c *cluster) afterRollback(lost bool) *topiccopy.Copy {
	now := c.secondCopy()
	now.Mirroring, now.SourceEnds = true, []int64{3}
	if lost {
		now.Earlier[0].Shifts[0].Last.Sum++
	}
	return now
}

func (c *cluster) runOnce(config kafkaclient.Config, want string) {
	c.t.Helper()
	m := c.join(config)
	m.wants(want)
	m.stop()
}

func TestAGroupsOffsetHoldsInASecondCopyUnlessTheSourceHasReusedOffsets(t *testing.T) {
	for loss, want := range map[string]string{"none": "c", "after the rollback": "a b c", "before the rollback": "a b c"} {
		scenario(t, func(_ *testing.T, c *cluster) {
			c.produce("t", 0, "a b c")
			now := c.afterRollback(loss != "none")
			if loss == "before the rollback" {
				now.Earlier[0].Shifts[0] = topiccopy.Shift{Reused: true}
			}
			c.describeCopy(kerr.UnknownTopicOrPartition).Store(now)
			c.commitAsLink(2)
			c.runOnce(c.config(), want)
			c.runOnce(c.config(), "")
		})
	}
}

func TestAStoppedSourceIgnoresItsGroupIfTheRollbackHasFoundReusedOffsets(t *testing.T) {
	scenario(t, func(_ *testing.T, c *cluster) {
		c.produce("t", 0, "a b c")
		now, config := c.afterRollback(false), c.config()
		now.Earlier[0].Shifts[0] = topiccopy.Shift{Reused: true}
		c.describeCopy(kerr.UnknownTopicOrPartition).Store(now)
		config.Checkpoints = map[kafkaclient.Partition]kafkaclient.Position{firstOfT: {Offset: 1, Epoch: -1, Copy: 1}}
		c.commitAsLink(2)
		c.runOnce(config, "a b c")
	})
}

func TestAChannelRemembersItsLastRecordOfAMirrorThatWasNeverPromoted(t *testing.T) {
	for _, lost := range []bool{false, true} {
		scenario(t, func(_ *testing.T, c *cluster) {
			now, config := c.describeCopy(kerr.UnknownTopicOrPartition), c.config("auto.offset.reset=earliest")
			config.State = new(memoryState)
			now.Store(&topiccopy.Copy{Created: 1, Mirroring: true})
			c.produce("t", 0, "a b c")
			c.runOnce(config, "a b c")
			want := "c"
			if lost {
				c.loseLog()
				now, want = c.describeCopy(kerr.UnknownTopicOrPartition), "x y z"
				c.produce("t", 0, want)
			}
			now.Store(copiedAgain(true))
			c.commitAsLink(2)
			c.runOnce(config, want)
		})
	}
}

func TestALinkCannotMoveAStoppedChannelPastReusedOffsets(t *testing.T) {
	scenario(t, func(_ *testing.T, c *cluster) {
		c.produce("t", 0, "a b c")
		now, config := c.describeCopy(kerr.UnknownTopicOrPartition), c.config("auto.offset.reset=earliest")
		config.State = new(memoryState)
		now.Store(c.afterRollback(true))
		c.runOnce(config, "a b c")

		c.produce("t", 0, "d e")
		c.commitAsLink(5)
		promoted := c.afterRollback(true)
		promoted.Mirroring = false
		now.Store(promoted)
		c.runOnce(config, "d e")

		c.produce("t", 0, "f g")
		c.commitAsLink(6) // only a tool commits after the promotion
		c.runOnce(config, "g")
	})
}

func TestAGroupsOffsetWaitsUntilTheCopyIsKnown(t *testing.T) {
	scenario(t, func(_ *testing.T, c *cluster) {
		c.produce("t", 0, "a b c")
		now := c.describeCopy(kerr.UnknownTopicOrPartition)
		c.commitAsLink(2)
		m := c.join(c.config("auto.offset.reset=earliest"))
		m.wants("")
		now.Store(c.afterRollback(true))
		m.wants("a b c")
	})
}
