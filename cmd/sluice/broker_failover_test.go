package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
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

// The metadata names a hung broker as the controller throughout, and as a leader until
// it has been dialed for a while, as when a node freezes.
func TestCommandsGetPastAHungBrokerInTheMetadata(t *testing.T) {
	c := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders", "doomed"), kfake.MaxVersions(kversion.V4_1_0()))
	defer c.Close()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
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
	defer time.AfterFunc(handshakeMax, func() { failedOver.Store(true) }).Stop()
	runAll(t, c.ListenAddrs()[0], map[string]string{
		"topic create fresh":               "fresh created",
		"topic delete doomed --yes":        "doomed deleted",
		"topic consume orders --exit":      "",
		"kafka-get-offsets --topic orders": "orders:0:0",
	})
}

func TestASlowBrokerGetsThroughInTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// An address is the number of seconds that its broker takes to answer.
		f := &failover{failures: map[string]failure{}, next: func(_ context.Context, _, address string) (net.Conn, error) {
			seconds, err := strconv.Atoi(address)
			client, server := net.Pipe()
			time.AfterFunc(time.Duration(seconds)*time.Second, func() { _, _ = server.Write([]byte{0}) })
			return client, err
		}}
		handshake := func(address string) error {
			c, err := f.dial(t.Context(), "tcp", address)
			if err == nil {
				_, err = io.ReadFull(c, []byte{0})
				err = errors.Join(err, c.Close())
			}
			return err
		}
		if err := handshake("7"); err != nil {
			t.Fatalf("the client stopped using the only broker: %v", err)
		}
		if handshake("3") == nil {
			t.Fatal("a silent broker was waited for though another one answers")
		}
		if err := handshake("3"); err == nil || !strings.Contains(err.Error(), errHung.Error()) {
			t.Fatalf("dialing it again at once: %v, want %v", err, errHung)
		}
		time.Sleep(shunFor + time.Second)
		if err := handshake("3"); err != nil {
			t.Errorf("the second attempt, with twice the time: %v", err)
		}
		time.Sleep(time.Minute) // the watchers end
	})
}
