package sluicetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/topologies/configs"
)

const (
	timeout      = time.Minute // of a start; reached only if something is broken
	pollEvery    = 5 * time.Millisecond
	logTailBytes = 32 << 10 // shown by a failed test
	minFreeBytes = 32 << 20 // a CI runner may lack the default reserve, and this one needs no file that holds the reserve
)

// setup is the sum of the options.
type setup struct {
	brokers int
	topics  []controller.NewTopic
	edits   []func(*daemon.Options)
}

// broker is one node across its restarts.
type broker struct {
	owner   testing.TB // the test that started the cluster
	options daemon.Options
	daemon  atomic.Pointer[daemon.Daemon] // nil while it is stopped
	watcher sync.WaitGroup                // fails owner as soon as the daemon has ended with an error
}

func (s setup) newBrokers(t testing.TB, dir string) (brokers []*broker) {
	log := openLog(t, filepath.Join(dir, "log"))
	var names, routes []string
	for id := 1; id <= s.brokers; id++ {
		c := config.Default()
		c.Name = fmt.Sprint("n", id)
		c.Dir, c.Flush, c.MinFree = filepath.Join(dir, c.Name), "os", minFreeBytes
		c.Kafka.Listen, c.Kafka.AutoCreateTopics, c.Kafka.Configs = reservePort(t), true, map[string]string{}
		c.Kafka.NumPartitions, c.Kafka.OffsetsPartitions, c.Kafka.TransactionsPartitions = 1, 1, 1
		if s.brokers > 1 {
			c.Cluster.Listen = reservePort(t)
			names, routes = append(names, c.Name), append(routes, "nats://"+c.Cluster.Listen)
		}
		brokers = append(brokers, &broker{owner: t, options: daemon.Options{Config: c, Log: log.With("broker", id)}})
	}
	for _, b := range brokers {
		b.options.Config.Cluster.Bootstrap, b.options.Config.Cluster.Routes = names, routes
		for _, edit := range s.edits {
			edit(&b.options)
		}
		check(t, configs.Broker.CheckAll(b.options.Config.Kafka.Configs)) // nobody would see the warning of a misspelt name
	}
	return brokers
}

// openLog returns a log that t shows if it fails. Brokers never write to t, which may have ended.
func openLog(t testing.TB, path string) *slog.Logger {
	file, err := os.Create(path)
	check(t, err)
	t.Cleanup(func() {
		_ = file.Close() // it is about to be deleted
		text, _ := os.ReadFile(path)
		if t.Failed() && len(text) > 0 {
			t.Logf("sluicetest: the end of the brokers' log:\n%s", text[max(len(text)-logTailBytes, 0):])
		}
	})
	return slog.New(slog.NewTextHandler(file, nil))
}

// reservePort returns a free address and keeps a connection to it open until t ends. The system
// then gives its port to nobody who asks for a free one, yet lets a broker listen on it.
func reservePort(t testing.TB) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer func() { _ = l.Close() }()
	client, err := net.Dial("tcp", l.Addr().String())
	check(t, err)
	server, err := l.Accept()
	check(t, err)
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	return l.Addr().String()
}

func (b *broker) start(ctx context.Context) error {
	d, err := daemon.Start(ctx, b.options)
	if err != nil {
		return fmt.Errorf("start broker %d: %w", b.options.Config.BrokerID(), err)
	}
	b.daemon.Store(d)
	b.watcher.Go(func() {
		<-d.Done()
		if err := d.Stop(ctx); err != nil { // it only returns the result
			b.owner.Errorf("sluicetest: broker %d stopped: %v", b.options.Config.BrokerID(), err)
		}
	})
	return nil
}

func (b *broker) stop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, b.options.Config.Drain)
	defer cancel()
	if d := b.daemon.Swap(nil); d != nil {
		_ = d.Stop(ctx) // the watcher reports it
	}
	b.watcher.Wait()
}

// createTopics also creates those of the coordinators, for which the first client would have to wait.
func createTopics(ctx context.Context, d *daemon.Daemon, topics []controller.NewTopic) error {
	b := d.Node().Cluster.Broker()
	_, _ = b.Coordination.Group("") // asking creates the topic
	_, _ = b.Coordination.Txn("")
	err := controller.FirstError(b.Catalog.Controller().CreateTopics(ctx, topics, false))
	return errors.Join(err, b.Coordination.AwaitGroups(ctx), b.Coordination.AwaitTxns(ctx))
}

// settle returns when no running broker lags.
func (c *Cluster) settle(ctx context.Context) error {
	for _, d := range c.running() {
		if err := backoff.Retry(ctx, backoff.Every(pollEvery).Forever(), func() error { return c.lag(ctx, d) }); err != nil {
			return fmt.Errorf("wait for broker %d: %w", d.Node().Cluster.Broker().Catalog.Node(), err)
		}
	}
	return nil
}

// lag returns nil if d has the current metadata, reaches the running brokers, and has its replicas in the ISR.
func (c *Cluster) lag(ctx context.Context, d *daemon.Daemon) error {
	_, catchUpErr := d.Node().Cluster.Metadata(ctx)
	status, err := d.Node().ClusterAdmin.Cluster()
	reached := 0
	for _, n := range status.Nodes {
		if n.Reached && n.State == controller.Alive.String() {
			reached++
		}
	}
	if reached < len(c.running()) || len(status.CatchingUp) > 0 {
		return fmt.Errorf("it reaches %d brokers, and its replicas of %v are not in sync", reached, status.CatchingUp)
	}
	return errors.Join(catchUpErr, err)
}
