package main

import (
	"bytes"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// hungBroker returns an address that accepts connections and never answers.
func hungBroker(t *testing.T) *net.TCPAddr {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().(*net.TCPAddr)
}

// runAll runs the command lines at once, and wants each to succeed and print its text.
func runAll(t *testing.T, servers string, lines map[string]string) {
	var all sync.WaitGroup
	for line, want := range lines {
		all.Go(func() {
			var out, errs bytes.Buffer
			code := run(append(strings.Fields(line), "--bootstrap-server", servers), &out, &errs)
			if code != 0 || !strings.Contains(out.String(), want) {
				t.Errorf("%s: exit %d, printed %q and %q; want 0 and %q", line, code, &out, &errs, want)
			}
		})
	}
	all.Wait()
}

func TestCommandsSkipAHungBootstrapServer(t *testing.T) {
	tier.Medium(t)
	c := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders", "grown"))
	defer c.Close()
	runAll(t, hungBroker(t).String()+","+c.ListenAddrs()[0], map[string]string{
		"topic list":                       "orders",
		"topic create fresh":               "fresh created",
		"topic consume orders --exit":      "",
		"group list":                       "NAME",
		"scale topic grown --partitions 2": "2 partitions",
		"bench produce --records 10":       "RECORDS",
		"kafka-topics --list":              "orders",
		"kafka-get-offsets --topic orders": "orders:0:0",
	})
}

func TestCommandsSkipABootstrapServerThatIsCutOff(t *testing.T) {
	cutOff, healthy := kfake.MustCluster(kfake.NumBrokers(1)), kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	defer cutOff.Close()
	defer healthy.Close()
	cutOff.ControlKey(int16(kmsg.Metadata), func(q kmsg.Request) (kmsg.Response, error, bool) {
		cutOff.KeepControl()
		answer := q.ResponseKind().(*kmsg.MetadataResponse)
		answer.UnknownTags.Set(kafkatag.Isolated, nil)
		return answer, nil, true
	})
	first := cutOff.ListenAddrs()[0]
	var out, errs bytes.Buffer
	code := run([]string{"kafka-topics", "--list", "--bootstrap-server", first + "," + healthy.ListenAddrs()[0]}, &out, &errs)
	if want := "warning: skipping " + first + " (it is cut off from its cluster)\n"; code != 0 || out.String() != "orders\n" || errs.String() != want {
		t.Errorf("exit %d, printed %q and %q", code, &out, &errs)
	}
}

func TestEachBootstrapServerIsNamedWhenAllAreDown(t *testing.T) {
	c := kfake.MustCluster(kfake.NumBrokers(2))
	servers := c.ListenAddrs()
	c.Close()
	var out, errs bytes.Buffer
	code := run([]string{"topic", "list", "--bootstrap-server", strings.Join(servers, ",")}, &out, &errs)
	if want := servers[0] + " (connection refused), " + servers[1] + " (connection refused)"; code != cli.ExitUnreachable || !strings.Contains(errs.String(), want) {
		t.Errorf("exit %d, printed %q; want %q", code, &errs, want)
	}
}

// The metadata names a hung broker as the controller throughout, and as a leader until
// it has been dialed for a while, as when a node freezes.
func TestCommandsGetPastAHungBrokerInTheMetadata(t *testing.T) {
	tier.Long(t)
	c := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders", "doomed"), kfake.MaxVersions(kversion.V4_1_0()))
	t.Cleanup(c.Close)
	cl := newKafkaClient(t, kgo.SeedBrokers(c.ListenAddrs()...))
	healthy, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	var failedOver atomic.Bool
	hung := kmsg.MetadataResponseBroker{NodeID: 7, Host: "127.0.0.1", Port: int32(hungBroker(t).Port)}
	c.ControlKey(int16(kmsg.Metadata), func(q kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		answer := *healthy
		answer.Version, answer.ControllerID, answer.Topics = q.GetVersion(), hung.NodeID, nil
		answer.Brokers = []kmsg.MetadataResponseBroker{healthy.Brokers[0], hung}
		for _, topic := range healthy.Topics {
			if *topic.Topic == "orders" {
				topic.Partitions = []kmsg.MetadataResponseTopicPartition{topic.Partitions[0]}
				if !failedOver.Load() {
					topic.Partitions[0].Leader = hung.NodeID
				}
				answer.Topics = append(answer.Topics, topic)
			}
		}
		return &answer, nil, true
	})
	defer time.AfterFunc(kafkaclient.HandshakeMax, func() { failedOver.Store(true) }).Stop()
	runAll(t, c.ListenAddrs()[0], map[string]string{
		"topic create fresh":               "fresh created",
		"topic delete doomed --yes":        "doomed deleted",
		"topic consume orders --exit":      "",
		"kafka-get-offsets --topic orders": "orders:0:0",
	})
}
