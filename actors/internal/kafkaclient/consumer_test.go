package kafkaclient_test

import (
	"bytes"
	"context"
	"log/slog"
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
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAnOutageSkipsAndRepeatsNothing(t *testing.T) {
	tier.Medium(t)
	for _, outage := range []time.Duration{4 * time.Second, 3 * time.Minute} {
		scenario(t, func(t *testing.T, c *cluster) {
			c.produce("t", 0, "before")
			m := c.join(c.config())
			for _, value := range []string{"a", "b"} { // with nothing consumed, and with something
				c.Close()
				advance(outage)
				wantProblem(t, m.Problem(), "connection refused")
				c.start()
				c.produce("t", 0, value)
				m.wants(value)
				wantProblem(t, m.Problem(), "")
			}
			c.wantCommitted(3)
		})
	}
}

func TestLatestMeansTheEndAtTheFirstStart(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		c.produce("t", 0, "before")
		c.join(c.config()).stop()
		c.produce("t", 0, "while-stopped")
		c.join(c.config()).wants("while-stopped")
	})
}

func TestATruncatedPartitionIsReadAgain(t *testing.T) {
	for _, reset := range []string{"earliest", "latest"} {
		scenario(t, func(t *testing.T, c *cluster) {
			m := c.join(c.config("auto.offset.reset=" + reset))
			c.produce("t", 0, "a b c d")
			m.wants("a b c d")
			c.loseLog()
			c.produce("t", 0, "e f")
			m.wants("e f")
			c.wantCommitted(2)
		})
	}
}

func TestARecordFromTheFutureMakesLatestSkipNothing(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		m := c.join(c.config())
		c.produce("t", 0, "a b c")
		client := c.client()
		c.must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("d"), Timestamp: time.Now().Add(time.Hour)}).FirstErr())
		client.Close()
		m.wants("a b c d")
		c.loseLog()
		c.produce("t", 0, "e f")
		m.wants("e f")
	})
}

func TestAnOffsetBelowTheLogStartResumesThere(t *testing.T) {
	for reset, want := range map[string]string{"earliest": "c d", "latest": "c d", "latest in Flume": "", "none": ""} {
		scenario(t, func(t *testing.T, c *cluster) {
			c.produce("t", 0, "a b c d")
			c.commit(1)
			c.must(c.DeleteRecords("t", 0, 2))
			setting, compat := strings.CutSuffix(reset, " in Flume")
			config := c.config("auto.offset.reset=" + setting)
			config.Compat = compat
			m := c.join(config)
			m.wants(want)
			if reset == "none" {
				wantProblem(t, m.Problem(), "offset 1 is out of range")
				return
			}
			c.produce("t", 0, "e")
			m.wants("e")
			if want := map[bool]string{false: "offsets 1 to 1 of t/0", true: "offsets 1 to 3 of t/0"}[compat]; !strings.Contains(m.Skipped(), want) {
				t.Errorf("with %s it reports %q, want %q", reset, m.Skipped(), want)
			}
		})
	}
}

func TestARecreatedTopicIsReadFromItsStart(t *testing.T) {
	tier.Medium(t)
	for _, protocol := range []string{"classic", "consumer"} {
		scenario(t, func(t *testing.T, c *cluster) {
			m := c.join(c.config("group.protocol=" + protocol))
			c.produce("t", 0, "a b")
			m.wants("a b")
			c.must(c.DeleteTopic("t"))
			c.must(c.CreateTopic("t", 2, nil))
			c.produce("t", 0, "c d e")
			c.produce("t", 1, "f")
			m.wants("c d e f")
			c.wantCommitted(3)

			c.must(c.DeleteTopic("t"))
			advance(time.Minute)
			wantProblem(t, m.Problem(), "topic t: it does not exist")
			c.must(c.CreateTopic("t", 1, nil))
			c.produce("t", 0, "g")
			m.wants("g")
			wantProblem(t, m.Problem(), "")
		})
	}
}

// The member rejoins while the topic is missing, so its ID cannot be looked up then.
func TestAClusterThatLostEverythingIsReadFromItsStart(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		m := c.join(c.config())
		c.produce("t", 0, "a b")
		m.wants("a b")
		c.Close()
		advance(quiet)
		c.dir = t.TempDir()
		c.start()
		advance(3 * time.Second)
		c.must(c.CreateTopic("t", 1, nil))
		c.produce("t", 0, "c d e")
		m.wants("c d e")
	})
}

func TestACheckpointOfADeletedTopicDoesNotHold(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		config := c.config()
		config.CommitLog = filepath.Join(t.TempDir(), "committed.json")
		m := c.join(config)
		c.produce("t", 0, "a b")
		m.wants("a b")
		m.stop()
		c.must(c.DeleteTopic("t"))
		c.must(c.CreateTopic("t", 1, nil))
		c.produce("t", 0, "c d e")
		config.Checkpoints = m.positions
		c.join(config).wants("c d e")
	})
}

func TestATopicOfTheSameNameInAnotherClusterFollowsAutoOffsetReset(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		config := c.config()
		config.CommitLog = filepath.Join(t.TempDir(), "committed.json")
		m := c.join(config)
		c.produce("t", 0, "a b")
		m.wants("a b")
		m.stop()
		c.Close()
		c.dir = t.TempDir()
		c.start(kfake.ClusterID("another"))
		c.must(c.CreateTopic("t", 1, nil))
		c.produce("t", 0, "mirrored mirrored mirrored")
		config.Checkpoints = m.positions
		m = c.join(config)
		c.produce("t", 0, "c")
		m.wants("c")
	})
}

func TestNewPartitionsAndTopicsAreReadFromTheirStart(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		config := c.config("metadata.max.age.ms=5000")
		// A broker answers at once for a deleted topic in a fetch session; fake time would stand still.
		config.Options = append(config.Options, kgo.DisableFetchSessions())
		config.Topics, config.Match = nil, func(topic string) bool { return strings.HasPrefix(topic, "t") }
		m := c.join(config)
		c.admin(func(admin *kadm.Client) error {
			_, err := admin.UpdatePartitions(t.Context(), 2, "t")
			return err
		})
		c.produce("t", 1, "a")
		for _, topic := range []string{"t2", "other"} {
			c.must(c.CreateTopic(topic, 1, nil))
			c.produce(topic, 0, "in-"+topic)
		}
		m.wants("a in-t2")
		c.must(c.DeleteTopic("t2"))
		c.produce("t", 0, "b")
		m.wants("b")
		wantProblem(t, m.Problem(), "")
	})
}

func TestAGroupIsSharedWithFlumeAndWithEarlierVersions(t *testing.T) {
	for _, balancer := range []kgo.GroupBalancer{kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()} {
		scenario(t, func(t *testing.T, c *cluster) {
			other := c.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.Balancers(balancer), kgo.DisableAutoCommit())
			advance(time.Second)
			m := c.join(c.config())
			advance(quiet)
			if group := c.GroupInfo("g"); len(group.Members) != 2 || group.State != "Stable" {
				t.Errorf("with %s the group is %+v", balancer.ProtocolName(), group)
			}
			c.produce("t", 0, "a")
			other.Close()
			m.wants("a")
		})
	}
}

func TestAFailedCommitIsRetried(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		m := c.join(c.config())
		c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Err: kerr.UnknownServerError, Count: 3})
		c.produce("t", 0, "a")
		m.wants("a")
		c.wantCommitted(1)
	})
}

func TestAConsumerThatCannotReadSaysWhy(t *testing.T) {
	for setting, want := range map[string]string{
		"auto.offset.reset=none":        "the group has no offset",
		"session.timeout.ms=2000000000": "Change session.timeout.ms",
	} {
		scenario(t, func(t *testing.T, c *cluster) {
			m := c.join(c.config(setting))
			advance(quiet)
			wantProblem(t, m.Problem(), want)
		})
	}
	scenario(t, func(t *testing.T, c *cluster) {
		m := c.join(c.config())
		denied := c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.TopicAuthorizationFailed, Count: -1})
		advance(time.Minute)
		wantProblem(t, m.Problem(), "TOPIC_AUTHORIZATION_FAILED")
		denied.Remove()
		advance(time.Minute)
		wantProblem(t, m.Problem(), "")
	})
}

func TestATopicThatAwaitsItsFirstLeaderIsNoOutage(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		client := c.client()
		defer client.Close()
		leaderless, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
		c.must(err)
		leaderless.Topics[0].Partitions[0].Leader = -1
		elected := time.Now().Add(200 * time.Millisecond)
		c.ControlKey(kmsg.Metadata.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			return leaderless, nil, time.Now().Before(elected)
		})
		var log bytes.Buffer
		config := c.config()
		config.Log = slog.New(slog.NewTextHandler(&log, nil))
		m := c.join(config)
		wantProblem(t, m.Problem(), "")
		m.stop()
		if strings.Contains(log.String(), "cannot use Kafka") {
			t.Errorf("the log has a warning:\n%s", &log)
		}
	})
}

func TestAGroupWithoutACoordinatorIsAProblemFromTheStart(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.FindCoordinator}, Err: kerr.CoordinatorNotAvailable, Count: -1})
		m := c.join(c.config())
		wantProblem(t, m.Problem(), "localhost:9092")
		advance(quiet)
		wantProblem(t, m.Problem(), "group g has no coordinator")
	})
}

func TestABlockedHandlerDoesNotHoldUpTheGroup(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		c.produce("t", 0, "a")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() {
			_ = kafkaclient.NewConsumer(c.config("auto.offset.reset=earliest")).Run(ctx, 1, func(kafkaclient.Batch) error {
				<-ctx.Done()
				return ctx.Err()
			})
		}()
		advance(time.Second)
		c.join(c.config())
		advance(quiet)
		if group := c.GroupInfo("g"); len(group.Members) != 2 || group.State != "Stable" {
			t.Errorf("the group is %+v", group)
		}
	})
}

func TestAMonitorReportsOutagesAndStalledWrites(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		c.Close()
		m, err := kafkaclient.Watch([]kgo.Opt{kgo.SeedBrokers("localhost:9092"), kgo.Dialer(c.dial)}, slog.New(slog.DiscardHandler))
		c.must(err)
		defer m.Close()
		wantProblem(t, m.Problem(), "Kafka at localhost:9092")
		c.start()
		advance(quiet)
		wantProblem(t, m.Problem(), "")
		done := m.Writing(func() uint64 { return 0 })
		advance(time.Minute)
		wantProblem(t, m.Problem(), "has not acknowledged a write for 1m0s")
		done()
		wantProblem(t, m.Problem(), "")
	})
}

func TestAnOutageThatEndedWhileABatchWasHandledLeavesNoProblem(t *testing.T) {
	scenario(t, func(t *testing.T, c *cluster) {
		consumer, release := kafkaclient.NewConsumer(c.config("auto.offset.reset=earliest")), make(chan struct{})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		c.produce("t", 0, "a")
		go func() { done <- consumer.Run(ctx, 100, func(kafkaclient.Batch) error { <-release; return nil }) }()
		advance(quiet)
		c.Close()
		advance(3 * time.Minute)
		c.start()
		advance(time.Minute)
		close(release)
		advance(quiet)
		wantProblem(t, consumer.Problem(), "")
		cancel()
		c.must(<-done)
	})
}

func TestWhatHappensToTheGroupOfAStoppedMember(t *testing.T) {
	for name, test := range map[string]struct {
		group string
		stop  time.Duration
		want  string
	}{
		"deleted":  {"g", time.Hour, "a b c"},
		"expired":  {"g", 8 * 24 * time.Hour, "c"},
		"replaced": {"h", 8 * 24 * time.Hour, "a b c"},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, c *cluster) {
				config := c.config("auto.offset.reset=earliest")
				config.CommitLog = filepath.Join(t.TempDir(), "committed.json")
				c.produce("t", 0, "a b")
				m := c.join(config)
				m.wants("a b")
				m.stop()
				c.deleteGroup()
				c.Close()
				advance(test.stop)
				c.start()
				c.produce("t", 0, "c")
				config.Group, config.Checkpoints = test.group, m.positions
				c.join(config).wants(test.want)
			})
		})
	}
}
