package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/runtime/admin"
)

// edgeFleet is a secured cluster with edge hosts. Hosts of the token may write to the topic lines.
type edgeFleet struct {
	*harness.Cluster
	join, token, secure string
	hosts               []*edgeHost
}

// newEdgeFleet has the nodes serve hosts on ip.
func newEdgeFleet(t *testing.T, nodes int, ip string, args ...string) *edgeFleet {
	t.Helper()
	f := &edgeFleet{Cluster: harness.PrepareCluster(t, harness.ClusterSettings{Nodes: nodes})}
	f.secure = filepath.Join(f.Dir, "secure")
	harness.ExpectExit(t, 0, "", "security", "init", f.secure, "n1", "n2", "n3")
	var ports []string
	for _, m := range f.Others() {
		port := net.JoinHostPort(ip, harness.FreePort(t))
		ports = append(ports, port)
		m.Args = append(m.Args, "--settings", filepath.Join(f.secure, m.Name(), "sluice.yaml"), "--kafka", "SASL_SSL://"+m.Kafka, "--fleet", port, "--http-trust-owner=false")
		m.Args = append(m.Args, "--bootstrap-expect", "0") // the files are for three nodes
		m.Args = append(m.Args, args...)
	}
	f.Call.Do(func() { f.One = f.NewClient(harness.AsInitialAdmin(t, f.secure)...) })
	f.StartAll()
	f.join, f.token = strings.Join(ports, ","), f.newToken("--principal", "User:edge")
	f.Create("lines", 3, int16(nodes))
	harness.ExpectExit(t, 0, "", "acl", "allow", "edge", "write", "--topic", "lines", "--bootstrap-server", f.Nodes[1].Kafka, "--command-config", f.login())
	harness.Describes.Store(t.Name(), func() { t.Log(f.run(0, "", "fleet", "list")) })
	return f
}

func (f *edgeFleet) login() string { return filepath.Join(f.secure, "client.properties") }

// run runs a command against n1 as the admin.
func (f *edgeFleet) run(code int, text string, args ...string) string {
	f.T.Helper()
	return harness.ExpectExit(f.T, code, text, append(args, "--server", f.Nodes[1].HTTP, "--command-config", f.login())...)
}

// eventually is run for what may lag, or fail while a host reconnects.
func (f *edgeFleet) eventually(text string, args ...string) {
	f.T.Helper()
	if !slices.Contains(args, "--server") {
		args = append(args, "--server", f.Nodes[1].HTTP, "--command-config", f.login())
	}
	harness.Until(f.T, fmt.Sprintf("%v says %q", args, text), func() bool {
		stdout, stderr, code := harness.Call(f.T, args...)
		return code == 0 && strings.Contains(stdout+stderr, text)
	})
}

// awaitLedger waits until it has each line of the hosts once.
func (f *edgeFleet) awaitLedger() {
	f.T.Helper()
	var lines int64
	for _, h := range f.hosts {
		lines += int64(h.written)
	}
	f.await(fmt.Sprint("the ledger has ", lines, " lines"), func(v admin.Fleet) bool {
		return v.Topics["lines"] == lines && v.Ledger == agent.Ledger{Received: lines, Delivered: lines}
	})
}

// newToken returns a token file, whose name is the token's id.
func (f *edgeFleet) newToken(args ...string) string {
	f.T.Helper()
	token, _, _ := strings.Cut(f.run(0, "", append([]string{"fleet", "token", "create"}, args...)...), "\n")
	path := filepath.Join(f.Dir, strings.Split(token, ".")[1])
	harness.WriteFile(f.T, path, "\ufefftoken x; expires: never\r\n"+token+"\r\n")
	return path
}

func (f *edgeFleet) await(what string, done func(admin.Fleet) bool) {
	f.T.Helper()
	client, err := admin.NewClient(f.Nodes[1].Data)
	harness.Must(f.T, err)
	most := 0
	harness.UntilStill(f.T, what, func() (finished, moved bool) {
		view, err := client.Fleet(f.T.Context(), admin.FleetQuery{})
		if err == nil && done(view) {
			return true, false
		}
		time.Sleep(time.Duration(100+len(view.Hosts)) * time.Millisecond)
		moved, most = view.Totals.Connected > most, max(most, view.Totals.Connected)
		return false, moved
	})
}

func (f *edgeFleet) awaitConnected(hosts int) {
	f.T.Helper()
	f.await(fmt.Sprint(hosts, " hosts are connected"), func(v admin.Fleet) bool { return v.Totals.Connected == hosts })
}

// topology writes web.yaml with some words replaced, and returns its path.
func (f *edgeFleet) topology(replacements ...string) string {
	path := filepath.Join(f.Dir, "web.yaml")
	harness.WriteFile(f.T, path, strings.NewReplacer(append(replacements, "LOGS", filepath.Join(f.Dir, "logs"))...).Replace(`version: 1
agents:
  web:
    placement: hosts role=web
    sources:
      log: {type: taildir, filegroups: {app: "LOGS/${host:name}/app.log"}, batchSize: 100, channels: [disk]}
    channels:
      disk: {type: file}
    sinks:
      out: {type: kafka, channel: disk, kafka: {bootstrap.servers: "this-node:9092", topic: lines}}
  central:
    channels: {only-for-nodes: {type: memory}}
    sinks: {none: {type: logger, channel: only-for-nodes}}
`))
	return path
}

// awaitLines reads the topic until it has each host's lines, and returns how many records it has besides.
func (f *edgeFleet) awaitLines() (duplicates int) {
	f.T.Helper()
	missing := map[string]bool{}
	for _, h := range f.hosts {
		for i := range h.written {
			missing[fmt.Sprint(h.name, " ", i)] = true
		}
	}
	lines := len(missing)
	defer func() {
		if len(missing) > 0 {
			f.T.Logf("%d of %d lines are missing: %.600s", len(missing), lines, strings.Join(slices.Sorted(maps.Keys(missing)), ", "))
			f.T.Log(harness.Call(f.T, "topic", "describe", "lines", "--bootstrap-server", f.Nodes[1].Kafka, "--command-config", f.login()))
		}
	}()
	reader := f.NewClient(append(harness.AsInitialAdmin(f.T, f.secure), kgo.ConsumeTopics("lines"))...)
	harness.UntilStill(f.T, "every line is in the topic", func() (done, moved bool) {
		ctx, cancel := context.WithTimeout(f.T.Context(), time.Second)
		defer cancel()
		before := len(missing)
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { delete(missing, string(r.Value)) })
		return len(missing) == 0, len(missing) < before
	})
	f.await("the hosts hold nothing", func(v admin.Fleet) bool { return v.Ledger.Held == 0 && v.Ledger.Unaccounted == 0 })
	harness.Until(f.T, "the topic has its leaders", func() bool {
		ends, err := f.Admin().ListEndOffsets(f.T.Context(), "lines")
		duplicates = -lines
		for _, end := range ends["lines"] {
			duplicates += int(end.Offset)
		}
		return err == nil && ends.Error() == nil && duplicates >= 0
	})
	f.T.Logf("%d lines, %d duplicates", lines, duplicates)
	return duplicates
}

// edgeHost is an agent process with a log to tail.
type edgeHost struct {
	*harness.Node
	f                *edgeFleet
	name, data, logs string
	wrap, args       []string
	written          int
}

// host returns one that does not run yet. Its args override the defaults.
func (f *edgeFleet) host(name string, args ...string) *edgeHost {
	h := &edgeHost{f: f, name: name, data: filepath.Join(f.Dir, fmt.Sprint("host", len(f.hosts))), logs: filepath.Join(f.Dir, "logs", name)}
	h.args = append([]string{"agent", "--join", f.join, "--token-file", f.token, "--host-name", name, "--data", h.data, "--ready-json"}, args...)
	if !slices.Contains(args, "-n") {
		h.args = append(h.args, "--allow-read", h.logs)
	}
	harness.Must(f.T, os.MkdirAll(h.logs, 0o700))
	f.hosts = append(f.hosts, h)
	return h
}

func (h *edgeHost) start() *edgeHost {
	h.f.T.Helper()
	h.Node = harness.Start(h.f.T, h.data+".stderr", harness.Command(h.wrap, h.args...))
	h.MustBeReady()
	return h
}

func (h *edgeHost) write(lines int) {
	var text []byte
	for range lines {
		text = fmt.Appendln(text, h.name, h.written)
		h.written++
	}
	file, err := os.OpenFile(filepath.Join(h.logs, "app.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = file.Write(text)
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		h.f.T.Error(err)
	}
}
