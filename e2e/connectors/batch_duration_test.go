package connectors

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// With a limit of a minute the waits are 1, 4, 15 and 60 seconds, so a slow machine gets no more batches.
func TestBatchDurationIsHonoured(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const source = costWiring + " channels.c.type=file sinks.k.batchDurationMillis=0 sources.r.batchDurationMillis=60000 "
	for name, properties := range map[string]string{
		"kafka source":  source + "sources.r.type=kafka sources.r.kafka.topics=t sources.r.kafka.bootstrap.servers=this-node:9092 sources.r.kafka.consumer.auto.offset.reset=earliest",
		"taildir":       source + "sources.r.type=taildir sources.r.filegroups=f sources.r.filegroups.f=DIR/app.log sources.r.positionFile=DIR/position.json",
		"topic channel": "channels=c sinks=k sinks.k.channel=c channels.c.type=topic channels.c.topic=t sinks.k.batchDurationMillis=60000",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests, lines atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if body, err := io.ReadAll(r.Body); err == nil && len(body) > 0 {
					requests.Add(1)
					lines.Add(int64(strings.Count(string(body), "line")))
				}
			}))
			t.Cleanup(server.Close)
			r := &costRun{t: t, dir: harness.WorkDir(t), counters: map[string]func() int64{}}
			log, err := os.Create(r.path("app.log"))
			harness.Must(t, err)
			defer func() { _ = log.Close() }()
			conf := r.conf("a.conf", strings.ReplaceAll(properties, "DIR", r.dir), "sinks.k.type=http sinks.k.batchFormat=lines sinks.k.endpoint="+server.URL)
			harness.ExpectExit(t, 0, "", "deploy", conf, "--server", r.broker().Run.HTTP)
			const events, most = 20, 5
			for range events {
				r.produce("line")
				_, err := log.WriteString("line\n")
				harness.Must(t, err)
				harness.Until(t, "the first event arrives", func() bool { return lines.Load() > 0 })
				time.Sleep(20 * time.Millisecond)
			}
			harness.Until(t, "all events arrive", func() bool { return lines.Load() == events })
			if got := requests.Load(); got > most {
				t.Errorf("%d events took %d requests, want at most %d", events, got, most)
			}
		})
	}
}
