package kafkaclient_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
)

// remembering is the configuration of a reader with latest that keeps its first start.
func (c *cluster) remembering() kafkaclient.Config {
	config := c.config()
	config.FirstStart = kafkaclient.FileState(filepath.Join(c.t.TempDir(), "first-start.json"), config.Log)
	return config
}

func withPattern(config kafkaclient.Config, prefix string) kafkaclient.Config {
	config.Topics, config.Pattern = nil, prefix+".*"
	config.Match = func(topic string) bool { return strings.HasPrefix(topic, prefix) }
	return config
}

func (c *cluster) commit(offset int64) {
	c.admin(func(admin *kadm.Client) error {
		offsets := kadm.Offsets{}
		offsets.AddOffset("t", 0, offset, -1)
		return admin.CommitAllOffsets(c.t.Context(), "g", offsets)
	})
}

func (c *cluster) deleteGroup() {
	c.admin(func(admin *kadm.Client) error {
		_, err := admin.DeleteGroup(c.t.Context(), "g")
		return err
	})
}

// The reader has nothing but its group, as on another node or after an upgrade.
func TestPartitionsAndTopicsThatAppearDuringAStopAreReadFromTheirStart(t *testing.T) {
	for compat, want := range map[bool]string{false: "added new", true: ""} {
		scenario(t, func(t *testing.T, c *cluster) {
			config := withPattern(c.config(), "t")
			config.Compat = compat
			c.produce("t", 0, "before")
			c.join(config).stop()
			c.admin(func(admin *kadm.Client) error {
				_, err := admin.UpdatePartitions(t.Context(), 2, "t")
				return err
			})
			c.must(c.CreateTopic("t2", 1, nil))
			c.produce("t", 1, "added")
			c.produce("t2", 0, "new")
			c.join(config).wants(want)
		})
	}
}

func TestAReaderThatNeverCommittedResumesAtItsFirstStart(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		config := c.remembering()
		c.produce("t", 0, "before")
		refusal := c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Err: kerr.UnknownServerError, Count: -1})
		c.join(config).stop()
		refusal.Remove()
		c.produce("t", 0, "since")
		c.join(config).wants("since")
	})
}

func TestAReaderWhoseTopicsDidNotExistReadsThemFromTheirStart(t *testing.T) {
	for _, byPattern := range []bool{false, true} {
		scenario(t, func(t *testing.T, c *cluster) {
			config := c.remembering()
			config.Topics, config.AutoCreate = []string{"u"}, false
			if byPattern {
				config = withPattern(config, "u")
			}
			c.join(config).stop()
			c.must(c.CreateTopic("u", 1, nil))
			c.produce("u", 0, "a")
			c.join(config).wants("a")
		})
	}
}

func TestPositionsInOtherTopicsOrGroupsLeaveAReaderAtTheEnd(t *testing.T) {
	for _, change := range []func(*kafkaclient.Config){
		func(config *kafkaclient.Config) { config.Topics = []string{"u"} },
		func(config *kafkaclient.Config) { config.Group = "h" },
	} {
		scenario(t, func(t *testing.T, c *cluster) {
			config := c.remembering()
			c.must(c.CreateTopic("u", 1, nil))
			c.join(config).stop()
			c.produce("t", 0, "old")
			c.produce("u", 0, "old")
			change(&config)
			c.join(config).wants("")
		})
	}
}

func TestOnlyADeletedGroupSkipsToTheEnd(t *testing.T) {
	for stop, want := range map[time.Duration]string{time.Hour: "", 8 * 24 * time.Hour: "a"} {
		scenario(t, func(t *testing.T, c *cluster) {
			config := c.remembering()
			config.CommitLog = filepath.Join(t.TempDir(), "committed.json")
			c.produce("t", 0, "before")
			c.join(config).stop()
			c.deleteGroup() // after 8 days, that is what an expiry does
			c.Close()
			advance(stop)
			c.start()
			c.produce("t", 0, "a")
			c.join(config).wants(want)
		})
	}
}

// As after a truncation, where the offset has no leader epoch to find the place by.
func TestAnOffsetBeyondTheEndResumesAtTheLogStart(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		c.produce("t", 0, "e f")
		c.commit(4)
		c.join(c.config()).wants("e f")
	})
}

func TestAbortedRecordsAreLeftOutByDefault(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		producer := c.client(kgo.TransactionalID("pay"))
		for value, end := range map[string]kgo.TransactionEndTry{"aborted": kgo.TryAbort, "committed": kgo.TryCommit} {
			c.must(producer.BeginTransaction())
			c.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
			c.must(producer.EndTransaction(t.Context(), end))
		}
		producer.Close()
		c.join(c.config("auto.offset.reset=earliest")).wants("committed")
	})
}
