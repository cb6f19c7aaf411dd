package kafka

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/servicetest"
)

// The bubble also fails the test if a goroutine is left behind.
func TestAConnectionAndItsActorsEndTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // for protoactor's dead-letter throttle
		log, tree := slog.New(slog.DiscardHandler), servicetest.Tree()
		t.Cleanup(tree.System().Shutdown)
		store, err := persistence.Open(t.TempDir(), persistence.Options{Log: log, MinFree: 1 << 20, Fatal: func(err error) { t.Errorf("the store stopped: %v", err) }})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = store.Close() })
		b, err := broker.Start(t.Context(), broker.Env{Store: store, Tree: tree, Log: log, Settings: broker.Settings{
			Node: 1, Settings: controller.Settings{NumPartitions: 1, Factor: 1}, OffsetsPartitions: 1, TransactionsPartitions: 1,
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer b.Stop()
		w := &whole{Server: New(Options{Broker: b, Inside: true}), t: t}
		id := w.topic("orders", 2)
		connect := func() *asker { return &asker{peer: newPeer(t, w.Connect())} }
		clients := func() (paths []string) {
			synctest.Wait()
			for _, p := range tree.Parts("broker") {
				if p.Client != nil {
					paths = append(paths, p.Path)
				}
			}
			return paths
		}

		bystander := connect()
		on[*kmsg.ApiVersionsResponse](bystander, 3, versions(3))
		if got := clients(); len(got) != 0 {
			t.Fatalf("before any Produce or Fetch: %v", got)
		}
		large := produceRequest("orders", id, 0, batchOf(strings.Repeat("x", 2*yieldMin)))
		queueBehindPoll := func(c *asker) {
			frame := frameOf(9, 0, large)
			go func() { _, _ = c.Write(frame) }()
			synctest.Wait()
		}
		for how, end := range map[string]func(c *asker, consumer, producer string) error{
			"client closes": func(c *asker, _, _ string) error { return c.Close() },
			"client closes behind a waiting request": func(c *asker, _, _ string) error {
				queueBehindPoll(c)
				err := c.Close()
				<-time.After(time.Minute) // as in Kafka, the socket is not read until the poll ends
				return err
			},
			"kill producer": func(c *asker, _, producer string) error {
				queueBehindPoll(c)
				return tree.Kill(producer, "test")
			},
			"restart consumer": func(c *asker, consumer, _ string) error {
				queueBehindPoll(c)
				return tree.Restart(consumer)
			},
		} {
			c := connect()
			if code := on[*kmsg.ProduceResponse](c, 9, large).Topics[0].Partitions[0].ErrorCode; code != 0 {
				t.Fatal(kerr.ErrorForCode(code))
			}
			fetch := fetchRequest("orders", id, 1, 0)
			fetch.SessionEpoch, fetch.MaxWaitMillis = initialEpoch, 0
			fetch.SessionID = on[*kmsg.FetchResponse](c, 12, fetch).SessionID
			fetch.SessionEpoch, fetch.MaxWaitMillis = 1, 60_000
			c.write(12, fetch)
			paths := clients()
			if len(paths) != 2 || !strings.HasPrefix(paths[0], "broker/consumer/") || !strings.HasPrefix(paths[1], "broker/producer/") {
				t.Fatalf("%s: actors %v", how, paths)
			}
			if err := end(c, paths[0], paths[1]); err != nil {
				t.Fatal(err)
			}
			left := clients()
			if f := w.Figures(); len(left) != 0 || f.Connections != 1 || f.MemoryFree != w.limits.Memory || w.memory.sessions.Stats().Used != 0 {
				t.Fatalf("%s: actors %v, %+v, sessions %+v", how, left, f, w.memory.sessions.Stats())
			}
			if n, _ := io.Copy(io.Discard, c); n != 0 {
				t.Errorf("%s: %d more bytes before the connection closed", how, n)
			}
			again := connect()
			if code := on[*kmsg.FetchResponse](again, 12, fetch).ErrorCode; code != kerr.FetchSessionIDNotFound.Code {
				t.Errorf("%s: the old session on a new connection: %v", how, kerr.ErrorForCode(code))
			}
			_ = again.Close()
			synctest.Wait()
		}
		on[*kmsg.ApiVersionsResponse](bystander, 3, versions(3))
		if err := w.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
