package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// joint is a broker that is served to clients inside the process, too.
type joint struct {
	*whole
	inside *Server
}

func startJoint(t testing.TB) *joint {
	w := startWhole(t)
	s := New(Options{Broker: w.o.Broker, Inside: true})
	t.Cleanup(func() {
		if err := s.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return &joint{w, s}
}

// within is a client of w that opens no socket.
func (w *joint) within(opts ...kgo.Opt) *kgo.Client {
	w.t.Helper()
	way := clientprops.Inside(func(address string) net.Conn {
		if address != InsideAddr {
			w.t.Errorf("a client in the process is told to go to %s", address)
			return nil
		}
		return w.inside.Connect()
	})
	c := newKafkaClient(w.t, append([]kgo.Opt{kgo.SeedBrokers(InsideAddr), way.Option(time.Second)}, opts...)...)
	w.t.Cleanup(c.Close)
	return c
}

// Clients with and without a socket share the partitions of one group, and what
// one has committed the other does not read again.
func TestAClientWithinTheProcessIsAMemberLikeAnyOther(t *testing.T) {
	tier.Medium(t)
	w := startJoint(t)
	w.topic("orders", 2)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	options := []kgo.Opt{kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DisableAutoCommit(), kgo.HeartbeatInterval(50 * time.Millisecond)}
	inside := w.within(options...)
	outside := newKafkaClient(t, append(options, kgo.SeedBrokers(w.addr))...)
	defer outside.Close()
	p := w.within(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for n := 0; ; n++ { // until each of them has got something of its own
		for i := range int32(2) {
			r := &kgo.Record{Topic: "orders", Partition: i, Value: fmt.Append(nil, n)}
			if err := p.ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		var has []int32
		for _, c := range []*kgo.Client{inside, outside} {
			short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
			fetches := c.PollFetches(short)
			cancel()
			if err := fetches.Err(); err != nil && !errors.Is(err, context.DeadlineExceeded) {
				t.Fatal(err)
			}
			var of []int32
			fetches.EachPartition(func(p kgo.FetchTopicPartition) {
				if len(p.Records) > 0 {
					of = append(of, p.Partition)
				}
			})
			if err := c.CommitUncommittedOffsets(ctx); err != nil {
				t.Logf("commit while the partitions are shared: %v", err)
			}
			if len(of) == 1 {
				has = append(has, of[0])
			}
		}
		if slices.Sort(has); slices.Equal(has, []int32{0, 1}) {
			break
		}
		if ctx.Err() != nil {
			t.Fatal("the group has not come to share its partitions")
		}
	}
	groups, err := kadm.NewClient(p).DescribeGroups(ctx, "g")
	if err != nil || len(groups["g"].Members) != 2 {
		t.Fatalf("the group has %d members: %v", len(groups["g"].Members), err)
	}
	for _, m := range groups["g"].Members {
		if m.ClientHost != "127.0.0.1" && m.ClientHost != "/127.0.0.1" {
			t.Errorf("member %s comes from %q", m.MemberID, m.ClientHost)
		}
	}
}

// A server that stops ends the connections within the process like the others.
func TestAClientWithinTheProcessIsToldThatTheServerStops(t *testing.T) {
	w := startJoint(t)
	c := w.within()
	if err := c.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := w.inside.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if conn := w.inside.Connect(); conn != nil {
		t.Error("a server that has stopped takes a connection")
	}
	if n := w.inside.Figures().Dropped; n != 0 {
		t.Errorf("%d connections count as cut off", n)
	}
}

// BenchmarkConsume is a member of a group that reads records of 200 bytes, by a
// socket and without.
func BenchmarkConsume(b *testing.B) {
	const records = 1_000_000
	groups := 0
	w := startJoint(b)
	w.topic("orders", 4)
	p := w.within(kgo.DefaultProduceTopic("orders"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	for range records {
		p.Produce(b.Context(), &kgo.Record{Value: make([]byte, 200)}, func(_ *kgo.Record, err error) {
			if err != nil {
				b.Error(err)
			}
		})
	}
	if err := p.Flush(b.Context()); err != nil {
		b.Fatal(err)
	}
	for name, client := range map[string]func(...kgo.Opt) *kgo.Client{
		"inside": w.within,
		"socket": func(opts ...kgo.Opt) *kgo.Client {
			return newKafkaClient(b, append(opts, kgo.SeedBrokers(w.addr))...)
		},
	} {
		b.Run(name, func(b *testing.B) {
			var took, cpu time.Duration
			for range b.N {
				groups++
				c := client(kgo.ConsumerGroup(fmt.Sprint("g", groups)), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
				read := c.PollRecords(b.Context(), 1).NumRecords() // it has joined
				began, used := time.Now(), processorTime()
				for read < records {
					fetches := c.PollFetches(b.Context())
					if err := fetches.Err(); err != nil {
						b.Fatal(err)
					}
					read += fetches.NumRecords()
				}
				took, cpu = took+time.Since(began), cpu+processorTime()-used
				c.Close()
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(records*b.N)/took.Seconds(), "records/s")
			b.ReportMetric(float64(cpu)/float64(records*b.N), "cpu-ns/record")
		})
	}
}

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
