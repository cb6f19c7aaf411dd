package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/component"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/sluicetest"
)

// The tests of runtime/sluicetest are here, since a binary of their own would link a node again.

// recorder is a test whose failures and output are looked at.
type recorder struct {
	testing.TB
	ctx      context.Context
	cancel   context.CancelFunc
	cleanups []func()

	mu     sync.Mutex
	output string
	failed bool
}

func newRecorder(t testing.TB) *recorder {
	ctx, cancel := context.WithCancel(t.Context())
	return &recorder{TB: t, ctx: ctx, cancel: cancel}
}

// end does what package testing does after a test.
func (r *recorder) end() {
	r.cancel()
	for _, cleanup := range slices.Backward(r.cleanups) {
		cleanup()
	}
}

func (r *recorder) Context() context.Context { return r.ctx }
func (r *recorder) Cleanup(f func())         { r.cleanups = append(r.cleanups, f) }

func (r *recorder) Logf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.output += fmt.Sprintf(format, args...) + "\n"
}

func (r *recorder) Errorf(format string, args ...any) {
	r.Logf(format, args...)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = true
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	runtime.Goexit()
}

func (r *recorder) Failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed
}

// recorded runs test and its cleanups, and checks that they leave no goroutine, socket or file.
func recorded(t *testing.T, test func(testing.TB)) *recorder {
	t.Helper()
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	before := openSockets()
	r := newRecorder(t)
	var done sync.WaitGroup
	done.Go(func() { test(r) })
	done.Wait()
	r.end()
	if left, err := os.ReadDir(temp); len(left) > 0 || err != nil {
		t.Errorf("files are left: %v (%v)", left, err)
	}
	until(t, "all sockets are closed", func() bool {
		return !slices.ContainsFunc(openSockets(), func(s string) bool { return !slices.Contains(before, s) })
	})
	return r
}

// openSockets is empty on systems other than Linux.
func openSockets() (sockets []string) {
	links, _ := filepath.Glob("/proc/self/fd/*")
	for _, link := range links {
		if target, _ := os.Readlink(link); strings.HasPrefix(target, "socket:") {
			sockets = append(sockets, target)
		}
	}
	return sockets
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// commitTo writes value in a transaction to a topic that need not exist.
func commitTo(t testing.TB, c *sluicetest.Cluster, topic, value string, opts ...kgo.Opt) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	client := newKafkaClient(t, append(opts, kgo.SeedBrokers(c.Addrs()...), kgo.TransactionalID("writer"), kgo.AllowAutoTopicCreation())...)
	defer client.Close()
	must(t, client.BeginTransaction())
	must(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	must(t, client.EndTransaction(ctx, kgo.TryCommit))
}

// expectInGroup wants the next committed records of topic to be these, and commits its offset.
func expectInGroup(t testing.TB, c *sluicetest.Cluster, topic string, want ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	client := newKafkaClient(t, kgo.SeedBrokers(c.Addrs()...), kgo.ConsumerGroup("readers"), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	var got []string
	for len(got) < len(want) {
		fetched := client.PollFetches(ctx)
		must(t, fetched.Err())
		fetched.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		t.Errorf("read %q from %s, want %q", got, topic, want)
	}
	must(t, client.CommitUncommittedOffsets(ctx))
}

// expectInSync asks each broker, once, for topics whose replicas are on all brokers and in sync.
func expectInSync(t testing.TB, c *sluicetest.Cluster, partitions map[string]int) {
	t.Helper()
	for i := range c.Addrs() {
		for _, topic := range c.Daemon(i + 1).Status().Kafka.Topics {
			if want, listed := partitions[topic.Name]; listed && len(topic.Partitions) != want {
				t.Errorf("%s has %d partitions, want %d", topic.Name, len(topic.Partitions), want)
			}
			for _, p := range topic.Partitions {
				if p.Leader < 0 || p.Replicas != len(c.Addrs()) || p.InSync != p.Replicas {
					t.Errorf("broker %d has %s as %+v, want a leader and a replica in sync on each broker", i+1, topic.Name, p)
				}
			}
		}
		if got := len(c.Daemon(i + 1).Status().Kafka.Topics); got != len(partitions)+2 {
			t.Errorf("broker %d has %d topics, want those of the two coordinators and %v", i+1, got, partitions)
		}
	}
}

func TestSluicetestServesQuietlyAndLeavesNothing(t *testing.T) {
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			if brokers > 1 {
				tier.Medium(t)
			}
			t.Setenv("SLUICE_AUTO_CREATE_TOPICS", "false")
			t.Setenv("SLUICE_SETTINGS", "missing.yaml")
			t.Setenv("KAFKA_NUM_PARTITIONS", "7")
			r := recorded(t, func(t testing.TB) {
				c := sluicetest.Start(t, sluicetest.Brokers(brokers), sluicetest.Topics(2, "a", "b"), sluicetest.Topics(1, "c"))
				expectInSync(t, c, map[string]int{"a": 2, "b": 2, "c": 1})
				commitTo(t, c, "new", "one")
				expectInGroup(t, c, "new", "one")

				client := newKafkaClient(t, kgo.SeedBrokers(c.Addr()))
				defer client.Close()
				_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, int16(brokers), nil, "created")
				must(t, err)
			})
			if r.output != "" {
				t.Errorf("got output:\n%s", r.output)
			}
		})
	}
}

// Some clients, such as kafka-go's Conn, do not retry.
func TestTheLeaderOfAnAutoCreatedTopicServesItsFirstRequest(t *testing.T) {
	tier.Medium(t)
	c := sluicetest.Start(t, sluicetest.Brokers(3))
	client := newKafkaClient(t, kgo.SeedBrokers(c.Addrs()...))
	defer client.Close()
	for i := range 40 {
		topic := fmt.Sprint("new", i)
		create := kmsg.NewPtrMetadataRequest()
		create.AllowAutoTopicCreation, create.Topics = true, []kmsg.MetadataRequestTopic{{Topic: &topic}}
		described, err := create.RequestWith(t.Context(), client.SeedBrokers()[0])
		must(t, err)
		must(t, kerr.ErrorForCode(described.Topics[0].ErrorCode))
		leader := described.Topics[0].Partitions[0].Leader

		list := kmsg.NewPtrListOffsetsRequest()
		list.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}}}}
		listed, err := list.RequestWith(t.Context(), client.SeedBrokers()[leader-1])
		must(t, err)
		if code := listed.Topics[0].Partitions[0].ErrorCode; code != 0 {
			t.Errorf("Metadata names broker %d as the leader of %s, which answers %v", leader, topic, kerr.ErrorForCode(code))
		}
	}
}

func TestSluicetestClustersShareNothing(t *testing.T) {
	tier.Medium(t)
	for i, brokers := range []int{1, 1, 3, 3} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			c := sluicetest.Start(t, sluicetest.Brokers(brokers))
			commitTo(t, c, "same", t.Name())
			expectInGroup(t, c, "same", t.Name())
		})
	}
}

func TestSluicetestRestartsABrokerWithItsDataAndAddress(t *testing.T) {
	tier.Medium(t)
	c := sluicetest.Start(t, sluicetest.Topics(1, "t"))
	commitTo(t, c, "t", "one")
	expectInGroup(t, c, "t", "one")
	commitTo(t, c, "t", "two")
	c.StopBroker(1)
	c.StopBroker(1)
	if _, err := net.Dial("tcp", c.Addr()); !errors.Is(err, syscall.ECONNREFUSED) || c.Daemon(1) != nil {
		t.Errorf("dialing the stopped broker gave %v, and its daemon is %p; want a refusal and nil", err, c.Daemon(1))
	}
	c.StartBroker(t, 1)
	expectInGroup(t, c, "t", "two")
}

func TestSluicetestKeepsTheAddressOfAStoppedBroker(t *testing.T) {
	tier.Long(t)
	c := sluicetest.Start(t)
	c.StopBroker(1)
	for range 70_000 { // several times the number of ephemeral ports
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		must(t, l.Close())
		if l.Addr().String() == c.Addr() {
			t.Fatalf("%s was given out as a free port", c.Addr())
		}
	}
}

func TestSluicetestSurvivesARollingRestartAndTheLossOfAMajority(t *testing.T) {
	tier.Long(t)
	r := recorded(t, func(t testing.TB) {
		c := sluicetest.Start(t, sluicetest.Brokers(3), sluicetest.Topics(1, "t"))
		for id := 1; id <= 3; id++ {
			c.StopBroker(id)
			commitTo(t, c, "t", fmt.Sprint(id))
			expectInGroup(t, c, "t", fmt.Sprint(id))
			c.StartBroker(t, id)
			expectInSync(t, c, map[string]int{"t": 1})
		}
		commitTo(t, c, "t", "last")
		c.StopBroker(1)
		c.StopBroker(2)
		c.StartBroker(t, 2)
		expectInGroup(t, c, "t", "last")
	})
	if r.output != "" {
		t.Errorf("got output:\n%s", r.output)
	}
}

func TestSluicetestRunsATopologyOnceInACluster(t *testing.T) {
	tier.Medium(t)
	events := make(chan string)
	c := sluicetest.Start(t, sluicetest.Brokers(3), sluicetest.Configure(func(o *daemon.Options) { o.Kinds = allKinds(events) }))
	_, _, err := c.Daemon(2).Deployments().Deploy(t.Context(), inline("f.yaml", yamlConf), deploy.FromAPI)
	must(t, err)
	expect(t, events, "ONE", "TWO")
	agents := 0
	for id := 1; id <= 3; id++ {
		agents += len(c.Daemon(id).Status().Agents)
	}
	if agents != 1 {
		t.Errorf("%d agents run, want 1", agents)
	}
}

func TestSluicetestFailsTheTestAndSaysWhy(t *testing.T) {
	tier.Medium(t)
	three := sluicetest.Brokers(3)
	for want, test := range map[string]func(testing.TB){
		"Brokers(0): want at least 1": func(t testing.TB) { sluicetest.Start(t, sluicetest.Brokers(0)) },
		"broker 1 runs already":       func(t testing.TB) { sluicetest.Start(t).StartBroker(t, 1) },
		"no spaces":                   func(t testing.TB) { sluicetest.Start(t, sluicetest.Topics(1, "no spaces")) },
		"flume.conf:6": func(t testing.TB) {
			sluicetest.Start(t, sluicetest.Configure(func(o *daemon.Options) { o.Definitions = []deploy.Definition{inline("flume.conf", flumeConf)} }))
		},
		`did you mean "message.max.bytes"`: func(t testing.TB) {
			sluicetest.Start(t, sluicetest.Configure(func(o *daemon.Options) { o.Config.Kafka.Configs["mesage.max.bytes"] = "1" }))
		},
		"start broker 2": func(t testing.TB) {
			sluicetest.Start(t, three, sluicetest.Configure(func(o *daemon.Options) {
				if o.Config.BrokerID() == 2 {
					o.Config.Flush = "never"
				}
			}))
		},
		"would have no majority": func(t testing.TB) {
			c := sluicetest.Start(t, three)
			for id := 1; id <= 3; id++ {
				c.StopBroker(id)
			}
			c.StartBroker(t, 1)
		},
		"broker=1": func(t testing.TB) {
			sluicetest.Start(t)
			t.Errorf("a failure of the test's own shows the log")
		},
	} {
		t.Run(want, func(t *testing.T) {
			if r := recorded(t, test); !r.failed || !strings.Contains(r.output, want) {
				t.Errorf("failed is %v, want a failure that says %q:\n%s", r.failed, want, r.output)
			}
		})
	}
}

func TestSluicetestReportsAFatalErrorWhileTheTestRuns(t *testing.T) {
	tier.Slow(t)
	failing := component.SinkKind(component.Kind{Name: "chan"},
		func(component.Settings, sinkapi.Env) (sinkapi.Sink, error) { return unsyncable{}, nil })
	r := recorded(t, func(r testing.TB) {
		c := sluicetest.Start(r, sluicetest.Configure(func(o *daemon.Options) { o.Kinds = []component.Kind{wordsKind, upperKind, failing} }))
		_, _, _ = c.Daemon(1).Deployments().Deploy(t.Context(), inline("f.yaml", yamlConf), deploy.FromAPI) // the failure may come first
		until(t, "the test has failed", r.Failed)
	})
	if want := "broker 1 stopped: "; strings.Count(r.output, want) != 1 || !strings.Contains(r.output, errDisk.Error()) {
		t.Errorf("want %q once, with the sink's error:\n%s", want, r.output)
	}
}

// BenchmarkSluicetest reports a start's wall time and CPU, and those of the cleanup.
func BenchmarkSluicetest(b *testing.B) {
	for _, brokers := range []int{1, 3} {
		b.Run(fmt.Sprint("brokers=", brokers), func(b *testing.B) {
			total := map[string]time.Duration{}
			measure := func(step string, do func()) {
				began, used := time.Now(), processCPU()
				do()
				total[step+"-ms"] += time.Since(began)
				total[step+"-cpu-ms"] += processCPU() - used
			}
			for b.Loop() {
				r := newRecorder(b)
				measure("start", func() { sluicetest.Start(r, sluicetest.Brokers(brokers)) })
				measure("cleanup", r.end)
			}
			for unit, sum := range total {
				b.ReportMetric(sum.Seconds()*1000/float64(b.N), unit)
			}
		})
	}
}

func processCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it cannot fail for this process
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
