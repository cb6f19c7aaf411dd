// Package sluicetest runs real Kafka brokers inside a Go test, in place of a container.
// Clusters share nothing, so tests may run in parallel. They listen on free loopback ports, and
// read no settings from the environment or from files. See docs/kafka/go-tests.md.
package sluicetest

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/daemon"
)

// An Option changes what [Start] runs. Topics and Configure may be repeated.
type Option func(*setup)

// Brokers runs a cluster of n brokers, with the ids 1 to n.
func Brokers(n int) Option { return func(s *setup) { s.brokers = n } }

// Topics creates topics with that many partitions each.
func Topics(partitions int32, names ...string) Option {
	return func(s *setup) {
		for _, name := range names {
			s.topics = append(s.topics, controller.NewTopic{Name: name, Partitions: partitions, Factor: -1})
		}
	}
}

// Configure lets edit change each broker's settings, or add topologies and custom kinds.
// o.Config.BrokerID() tells which broker it is, and o.Config.Kafka.Listen has its address.
func Configure(edit func(o *daemon.Options)) Option {
	return func(s *setup) { s.edits = append(s.edits, edit) }
}

// Cluster is one or more brokers. Its methods are safe for concurrent use, except that stops and
// starts must not overlap. They panic for an id that does not exist.
type Cluster struct {
	brokers []*broker
	addrs   []string
}

// Start runs one broker, unless an option asks for more. It returns when clients can create
// topics, produce, join groups and run transactions. A topic is created on first use, with one
// partition and a replica on up to three brokers.
//
// When t ends, the brokers stop without draining and their data is deleted. Their log is shown only
// if t has failed. A broker's fatal error fails t.
func Start(t testing.TB, options ...Option) *Cluster {
	t.Helper()
	s := setup{brokers: 1}
	for _, apply := range options {
		apply(&s)
	}
	if s.brokers < 1 {
		t.Fatalf("sluicetest: Brokers(%d): want at least 1", s.brokers)
	}
	dir, err := os.MkdirTemp("", "sluice") // on macOS, t.TempDir is too long for the admin API's socket
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	c := &Cluster{brokers: s.newBrokers(t, dir)}
	t.Cleanup(func() {
		for _, b := range c.brokers { // side by side, the slowest would wait seconds for a majority that has left
			b.stop(t.Context()) // it is canceled by now, so nothing drains
		}
	})
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	task.Parallel(c.brokers, func(_ int, b *broker) { // each waits for the others, until one fails
		if err := b.start(ctx); err != nil {
			fail(err)
		}
	})
	check(t, context.Cause(ctx))
	check(t, c.settle(ctx)) // replicas are placed only on brokers that have registered
	check(t, createTopics(ctx, c.Daemon(1), s.topics))
	check(t, c.settle(ctx))
	for _, d := range c.running() {
		c.addrs = append(c.addrs, d.Node().Kafka.AdvertisedAddr())
	}
	return c
}

// Addr returns the HOST:PORT of broker 1, for a client that takes one address.
func (c *Cluster) Addr() string { return c.addrs[0] }

// Addrs returns the HOST:PORT of each broker, running or not, in the order of their ids.
func (c *Cluster) Addrs() []string { return slices.Clone(c.addrs) }

// Daemon returns a broker's node, for its status and its other addresses, or nil while it is stopped.
func (c *Cluster) Daemon(id int) *daemon.Daemon { return c.broker(id).daemon.Load() }

// StopBroker stops a broker as SIGTERM does: it transfers leadership and drains its sinks. Its data stays.
func (c *Cluster) StopBroker(id int) { c.broker(id).stop(context.Background()) }

// StartBroker starts a stopped broker at its former address, and returns when its replicas are in
// sync. With it, a majority of the brokers must run. Otherwise it fails t, which may be a subtest.
func (c *Cluster) StartBroker(t testing.TB, id int) {
	t.Helper()
	b := c.broker(id)
	if b.daemon.Load() != nil {
		t.Fatalf("sluicetest: broker %d runs already", id)
	}
	if len(c.running()) < len(c.brokers)/2 {
		t.Fatalf("sluicetest: broker %d would have no majority; keep at least %d running", id, len(c.brokers)/2)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	check(t, b.start(ctx))
	check(t, c.settle(ctx))
}

func (c *Cluster) broker(id int) *broker {
	if id < 1 || id > len(c.brokers) {
		panic(fmt.Sprintf("sluicetest: there is no broker %d; the ids are 1 to %d", id, len(c.brokers)))
	}
	return c.brokers[id-1]
}

func (c *Cluster) running() (running []*daemon.Daemon) {
	for _, b := range c.brokers {
		if d := b.daemon.Load(); d != nil {
			running = append(running, d)
		}
	}
	return running
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("sluicetest: %v", err)
	}
}
