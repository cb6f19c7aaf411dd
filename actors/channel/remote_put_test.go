package channel_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestARetriedPutDoesNotRepeatWhatTheTopicHas(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	ref := n.Spawn(c.spec("c1", map[string]string{"parseAsFlumeEvent": "false", "kafka.producer.max.request.size": "2000"}))
	asker := ask.NewAsker(n.System)
	defer asker.Close()
	batch := record.NewSlab(100)
	defer batch.Release()
	batch.SetTime(1000)
	batch.Append([]byte("small"))
	batch.Append(make([]byte, 5000))
	for range 3 {
		batch.Retain()
		err := channel.Put(t.Context(), asker, n.Store, []channel.Share{{To: ref, Batch: batch}}, 0, func(error) {})
		if err == nil || !strings.Contains(err.Error(), "MESSAGE_TOO_LARGE") {
			t.Fatalf("put: %v, want MESSAGE_TOO_LARGE", err)
		}
	}
	if err := puts(t, n, ref, func(s *record.Slab) { s.Append([]byte("last")) }); err != nil {
		t.Fatal(err)
	}
	got := c.read("flume-channel", 2)
	if string(got[0].Value) != "small" || string(got[1].Value) != "last" {
		t.Errorf("the topic begins with %q and %q, want small and last", got[0].Value, got[1].Value)
	}
	if time.Since(got[0].Timestamp) > time.Hour {
		t.Errorf("a record is of %v, want the time when it was sent", got[0].Timestamp)
	}
}

func TestAKafkaChannelWithoutABrokerIsInTrouble(t *testing.T) {
	tier.Long(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	go func() { // it hangs up on everybody
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_ = conn.Close()
		}
	}()
	c := &cluster{t: t, servers: listener.Addr().String()}
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	written, read := n.Spawn(c.spec("c1", nil)), n.Spawn(c.spec("c2", nil))
	written.ExpectPuts()
	defer read.Taker("k1").Close()
	for _, ref := range []channel.Ref{written, read} {
		n.Until(ref.Name()+" is in trouble", func() bool {
			p := ref.Trouble()
			return p != nil && strings.Contains(p.Reason, "cannot reach Kafka at "+c.servers)
		})
	}
}
