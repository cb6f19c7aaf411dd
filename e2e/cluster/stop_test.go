package cluster

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// hangingBucket returns a bucket that answers nothing while it is down. It sets variables of the process.
func hangingBucket(t *testing.T) tierStore {
	server := s3test.Start(t)
	server.Use(t)
	back := make(chan struct{})
	hang := func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		select {
		case <-back:
			next.ServeHTTP(w, r)
		case <-t.Context().Done():
		}
	}
	return tierStore{url: "s3://" + s3test.Bucket + "/tier", down: func() { server.SetFault(hang) }, up: sync.OnceFunc(func() { close(back) })}
}

// beginStop returns when the node reports for the second time that it is draining.
func beginStop(n *harness.Node) {
	before := n.Said("draining: ")
	harness.Must(n.T, n.Cmd.Process.Signal(syscall.SIGTERM))
	harness.Until(n.T, "the stop waits", func() bool { return n.Said("draining: ") >= before+2 })
}

func wantCleanExit(n *harness.Node) {
	n.T.Helper()
	if code := n.ExitCode(); code != 0 {
		n.T.Fatalf("the stop ended with exit code %d\n%s", code, n.Messages())
	}
}

func TestAStoppingNodeServesWhileItsBucketHangs(t *testing.T) {
	tier.Long(t)
	store := hangingBucket(t)
	n := newBackedUpNode(t, store, "--drain", "1m")
	n.CreateTopic("orders", 1)
	n.put("orders", "a")
	n.Stop()
	n.Start()

	store.down()
	beginStop(n.Run)
	n.put("orders", "b")
	wantCleanExit(n.Run)
	if n.Run.Said("the tier may lack records") != 1 || n.Run.Said("the tier has not answered") == 0 {
		t.Error("the node does not say what it has left undone, and why")
	}

	n.Start()
	beginStop(n.Run)
	n.put("orders", "c")
	store.up()
	wantCleanExit(n.Run)

	fresh := newBackedUpNode(t, store)
	fresh.restore(0, "complete: ", "--from-tier")
	fresh.wantValues("orders", "a b c")
}

const netcatToS3 = `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = netcat
a.sources.r.bind = 127.0.0.1
a.sources.r.port = %s
a.sources.r.channels = c
a.channels.c.type = %s
a.sinks.k.type = hdfs
a.sinks.k.hdfs.path = s3a://lake/logs
a.sinks.k.channel = c
`

func acknowledgesLine(addr string) bool {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	_, _ = io.WriteString(conn, "line\n") // there is no answer then
	answer, _ := bufio.NewReader(conn).ReadString('\n')
	return answer == "OK\n"
}

func TestAStoppingNodeTakesWhatItCanKeepWhileASinkHangs(t *testing.T) {
	tier.Long(t)
	for channel, durable := range map[string]bool{"file": true, "memory": false} {
		t.Run(channel, func(t *testing.T) {
			store := hangingBucket(t)
			source, registry, conf := harness.FreeAddr(t), harness.FreeAddr(t), filepath.Join(harness.WorkDir(t), "a.conf")
			_, port, _ := net.SplitHostPort(source)
			harness.WriteFile(t, conf, fmt.Sprintf(netcatToS3, port, channel))
			n := harness.NewKafkaNode(t, "--drain", "1m", "--registry", registry, conf)
			staged := func() bool { return strings.Contains(n.Run.Get("/api/v1/status"), "holds 1 events that are staged") }
			harness.Until(t, "the source takes a line", func() bool { return acknowledgesLine(source) })
			harness.Until(t, "the sink has the line", staged)

			store.down()
			beginStop(n.Run)
			if got := acknowledgesLine(source); got != durable {
				t.Errorf("the source acknowledges a line: %v, want %v", got, durable)
			}
			n.CreateTopic("orders", 1)
			resp, err := http.Post("http://"+registry+"/subjects/orders-value/versions", "application/json", strings.NewReader(`{"schema": "\"string\""}`))
			harness.Must(t, err)
			if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK {
				t.Errorf("registering a schema: %s", resp.Status)
			}
			store.up()
			wantCleanExit(n.Run)
			if durable {
				n.Start()
				harness.Until(t, "the sink has the line that came during the stop", staged)
			}
		})
	}
}

func TestAStopInterruptsAReloadThatWaitsForARegistry(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	var reloading atomic.Bool
	registry := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		reloading.CompareAndSwap(false, strings.Contains(r.URL.Path, "second"))
		<-t.Context().Done()
	}))
	t.Cleanup(registry.Close)
	file := filepath.Join(harness.WorkDir(t), "shop.yaml")
	declare := func(subject string) {
		harness.WriteFile(t, file, "version: 1\nname: shop\nschemas:\n  "+subject+`: {schema: '"string"'}`+"\n")
	}
	declare("first")
	n := harness.NewKafkaNode(t, "--drain", "5s", "--schema-registry", registry.URL, file).Run
	declare("second")
	harness.Must(t, n.Cmd.Process.Signal(syscall.SIGHUP))
	harness.Until(t, "the reload asks the registry", reloading.Load)
	if n.Stop(); n.Said("Client.Timeout") > 0 || n.Said("finish the deployment") > 0 {
		t.Errorf("the start or the stop has waited for the registry\n%s", n.Messages())
	}
}

const netcatToHTTP = `version: 1
name: shop
agents:
  %s:
    sources: {r: {type: netcat, bind: 127.0.0.1, port: %s, channels: [%s]}}
    channels: {%[3]s: {type: memory}}
    sinks: {k: {type: http, channel: %[3]s, endpoint: %[4]q}}
`

func TestAStopThatInterruptsAReloadReportsWhatIsUndelivered(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for renamed, next := range map[string][2]string{"agent": {"b", "c"}, "channel": {"a", "d"}} {
		t.Run(renamed, func(t *testing.T) {
			file, nobody := filepath.Join(harness.WorkDir(t), "shop.yaml"), "http://"+harness.FreeAddr(t)
			declare := func(agent, channel string) (source string) {
				source = harness.FreeAddr(t)
				_, port, _ := net.SplitHostPort(source)
				harness.WriteFile(t, file, fmt.Sprintf(netcatToHTTP, agent, port, channel, nobody))
				return source
			}
			source := declare("a", "c")
			n := harness.NewKafkaNode(t, "--drain", "4s", file).Run
			harness.Until(t, "the source takes a line", func() bool { return acknowledgesLine(source) })

			declare(next[0], next[1])
			harness.Must(t, n.Cmd.Process.Signal(syscall.SIGHUP))
			harness.Until(t, "the reload has stopped the source", func() bool { return !acknowledgesLine(source) })
			harness.Must(t, n.Cmd.Process.Signal(syscall.SIGTERM))
			if code := n.ExitCode(); code != 1 || n.Said("in memory channel a.c were not delivered") == 0 {
				t.Errorf("exit code %d, want 1 and the events named\n%s", code, n.Messages())
			}
		})
	}
}
