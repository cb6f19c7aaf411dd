package kindtest_test

import (
	"crypto/rand"
	"encoding/hex"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/internal/client/stall/stalltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// One event, which cannot be split, takes three times the sink's timeout to cross.
func TestAnEventCrossesASlowLinkWhateverTheTimeout(t *testing.T) {
	tier.Slow(t)
	const rate, size = 100 << 10, 300 << 10
	rpc := func(t *testing.T, l *listener) map[string]string {
		host, port, _ := net.SplitHostPort(stalltest.NewProxy(t, l.ln.Addr().String(), rate).Addr)
		return map[string]string{"hostname": host, "port": port, "request-timeout": "1000"}
	}
	slowURL := func(t *testing.T, url string) string {
		return "http://" + stalltest.NewProxy(t, strings.TrimPrefix(url, "http://"), rate).Addr
	}
	for kind, start := range map[string]func(*testing.T) map[string]string{
		"avro":   func(t *testing.T) map[string]string { return rpc(t, &newAgent(t).listener) },
		"thrift": func(t *testing.T) map[string]string { return rpc(t, &newCollector(t).listener) },
		"otlp": func(t *testing.T) map[string]string {
			_, url := serve(t)
			return map[string]string{"endpoint": slowURL(t, url), "compression": "none", "requestTimeout": "1000"}
		},
		"elasticsearch": func(t *testing.T) map[string]string {
			return map[string]string{"hostNames": slowURL(t, newFake(t).URL), "requestTimeout": "1000"}
		},
		"kafka": func(t *testing.T) map[string]string {
			c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.ListenFn(func(string, string) (net.Listener, error) {
				l, err := net.Listen("tcp", "127.0.0.1:0")
				if err != nil {
					return nil, err
				}
				return stalltest.Behind(t, l, rate/4), nil // franz-go adds 10 s to the request's timeout
			}))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(c.Close)
			return map[string]string{
				"kafka.bootstrap.servers": c.ListenAddrs()[0], "kafka.topic": "t",
				"kafka.producer.request.timeout.ms": "2000", "kafka.producer.delivery.timeout.ms": "3000",
			}
		},
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s := makeSink(t, kind, start(t), api.Env{
				Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters),
				DeadLetter: func(_ *record.Slab, _ int, _, reason string) { t.Errorf("a dead letter: %s", reason) },
			})
			defer func() { _ = s.Close() }()
			noise := make([]byte, size/2)
			_, _ = rand.Read(noise)
			if err := kindtest.DeliverTo(t, s, hex.EncodeToString(noise)); err != nil {
				t.Fatal(err)
			}
		})
	}
}
