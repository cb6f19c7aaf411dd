package connectors

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// At first the server's name does not resolve, and it is down. Then it fails one request in each way, and stores only what it accepts.
func TestCatalogueHTTPSinkOutlastsAFailingServer(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	addr := harness.FreeAddr(t)
	l := harness.NewLogAgent(t, harness.Choices(t, 2750), harness.LogAgentSettings{Channel: "file", Sinks: 1})
	l.Env = []string{"NO_PROXY=*"}
	l.Put(200)
	failsWith := func(host, reason string) *harness.Node {
		l.Replace("sinks.k1", "type = http", "channel = c1", "endpoint = http://"+host, "requestTimeout = 2000")
		n := l.Start()
		n.MustBeReady()
		n.UntilReason("503", "sink/k1", reason)
		return n
	}
	failsWith("no..such.invalid", "no such host").Kill() // the resolver rejects an empty label without asking a DNS server
	n := failsWith(addr, "connection refused")

	failures := map[int32]http.HandlerFunc{
		20: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
		40: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) },
		60: func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		80: func(w http.ResponseWriter, _ *http.Request) {
			if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Le")
				_ = conn.Close()
			}
		},
	}
	stored, err := os.Create(filepath.Join(l.Outs()[0], "stored"))
	harness.Must(t, err)
	defer func() { _ = stored.Close() }()
	var requests atomic.Int32
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if fail := failures[requests.Add(1)]; fail != nil {
			fail(w, r)
		} else if err == nil {
			_, _ = fmt.Fprintf(stored, "%s\n", body) // a failed write shows as a lost line
		}
	})}
	listener, err := net.Listen("tcp", addr)
	harness.Must(t, err)
	go func() { _ = server.Serve(listener) }()
	defer func() { _ = server.Close() }()
	l.MustBeWhole(l.Finish(n))
}

// A frozen JVM answers nothing, not even the request for a stack trace that a hanging plugin gets.
func TestJavaPluginsGetANewJVMWhenTheirsIsFrozen(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	needProcFS(t)
	interceptors := withShortTimeout(interceptorFlow)
	interceptors.source += "\ninterceptors.etl.sluice.java.timeout = 3000" // it has a JVM of its own
	a := newPluginAgent(t, flumeWithPlugins(t), interceptors, withShortTimeout(sinkFlow))
	n := a.startSluice()
	send := func() {
		for _, f := range a.flows {
			f.sendLines(200, "middle")
		}
	}
	send()
	awaitDelivery(t, a.flows...)
	frozen := childrenOf(n)
	if len(frozen) == 0 {
		t.Fatal("no JVM runs")
	}
	for _, pid := range frozen {
		jvm, err := os.FindProcess(pid)
		harness.Must(t, err)
		harness.Must(t, jvm.Signal(syscall.SIGSTOP))
		t.Cleanup(func() { _ = jvm.Kill() }) // if sluice has not
	}
	send()
	awaitDelivery(t, a.flows...)
	for _, pid := range frozen {
		harness.Until(t, "the frozen JVM has been killed", func() bool { return !processRuns(pid) })
	}
	n.Stop()
	for _, f := range a.flows {
		f.mustBeComplete()
	}
}
