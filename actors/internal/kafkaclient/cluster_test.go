package kafkaclient_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// cluster is one broker with the topic t, on a virtual network and in fake time.
type cluster struct {
	*kfake.Cluster
	t       *testing.T
	dir     string
	network kfake.VirtualNetwork
}

// scenario runs test in a bubble, against a cluster whose topic has one partition.
func scenario(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, dir: t.TempDir()}
		c.start()
		t.Cleanup(func() {
			c.Close()
			time.Sleep(time.Minute) // timers of closed clients run out
		})
		c.must(c.CreateTopic("t", 1, nil))
		test(t, c)
	})
}

// advance lets d pass on the clock of the scenario's bubble.
func advance(d time.Duration) { time.Sleep(d) }

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) start(options ...kfake.Opt) {
	var err error
	c.Cluster, err = kfake.NewCluster(append(options, kfake.Ports(9092), kfake.ListenFn(c.network.Listen), kfake.DataDir(c.dir),
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))...)
	c.must(err)
}

func (c *cluster) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := c.network.DialContext(ctx, network, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	return conn, nil
}

// loseLog restarts the broker without the records of t's first partition.
func (c *cluster) loseLog() {
	c.Close()
	c.must(os.RemoveAll(filepath.Join(c.dir, "partitions", "t-0")))
	c.start()
}

func (c *cluster) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers("localhost:9092"), kgo.Dialer(c.dial),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)
	c.must(err)
	return client
}

func (c *cluster) admin(do func(*kadm.Client) error) {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	c.must(do(kadm.NewClient(client)))
}

// produce writes each word of values as a record.
func (c *cluster) produce(topic string, partition int32, values string) {
	c.t.Helper()
	time.Sleep(10 * time.Millisecond) // later records have later timestamps
	client := c.client()
	defer client.Close()
	for _, v := range strings.Fields(values) {
		c.must(client.ProduceSync(context.Background(), &kgo.Record{Topic: topic, Partition: partition, Value: []byte(v)}).FirstErr())
	}
}

func (c *cluster) wantCommitted(offset int64) {
	c.t.Helper()
	if got, ok := c.GroupInfo("g").Commits["t"][0]; !ok || got.Offset != offset {
		c.t.Errorf("the group is at %d (committed: %v), want %d", got.Offset, ok, offset)
	}
}

// config is that of a component with these consumer settings, each name=value.
func (c *cluster) config(settings ...string) kafkaclient.Config {
	values := map[string]string{}
	for _, s := range append([]string{"bootstrap.servers=localhost:9092", "group.id=g", "auto.offset.reset=latest"}, settings...) {
		name, value, _ := strings.Cut(s, "=")
		values["kafka.consumer."+name] = value
	}
	client, err := clientprops.Of(clientprops.Consumer, topologies.SettingsOf(kinds.Source, "kafka", values), "kafka.consumer.")
	c.must(err)
	config := kafkaclient.ConfigOf(client, slog.New(slog.NewTextHandler(c.t.Output(), nil)))
	config.Options, config.Topics = append(config.Options, kgo.Dialer(c.dial)), []string{"t"}
	return config
}

// member is a running Consumer that settles what it gets at once.
type member struct {
	*kafkaclient.Consumer
	t    *testing.T
	stop func()

	mu        sync.Mutex
	values    []string
	positions map[kafkaclient.Partition]kafkaclient.Position
}

// quiet is long enough for a member to notice any change and catch up.
const quiet = 12 * time.Second

func (c *cluster) join(config kafkaclient.Config) *member {
	m := &member{Consumer: kafkaclient.NewConsumer(config), t: c.t, positions: map[kafkaclient.Partition]kafkaclient.Position{}}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx, 100, m.handle) }()
	m.stop = sync.OnceFunc(func() {
		cancel()
		c.must(<-done)
	})
	c.t.Cleanup(m.stop)
	time.Sleep(time.Second)
	return m
}

func (m *member) handle(b kafkaclient.Batch) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range b.Records {
		m.values = append(m.values, string(r.Value))
	}
	m.positions[b.Partition] = b.Next
	m.Settle(b.Partition, b.Next)
	return nil
}

// wants checks what has arrived since the last call, in any order.
func (m *member) wants(values string) {
	m.t.Helper()
	time.Sleep(quiet)
	m.mu.Lock()
	defer m.mu.Unlock()
	if got := strings.Join(slices.Sorted(slices.Values(m.values)), " "); got != values {
		m.t.Errorf("got records %q, want %q; problem: %v", got, values, m.Problem())
	}
	m.values = nil
}

// wantProblem checks that the reason of p contains text; "" wants no problem.
func wantProblem(t *testing.T, p *health.Problem, text string) {
	t.Helper()
	if (p == nil) != (text == "") || !strings.Contains(fmt.Sprint(p), text) {
		t.Errorf("the problem is %v, want %q", p, text)
	}
}
