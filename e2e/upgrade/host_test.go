package upgrade

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// edgeHost tails a log into the topic "lines" of the cluster that it has joined.
type edgeHost struct {
	t     *testing.T
	dir   string
	fleet string   // the addresses that it joins
	keys  []string // the flags for encryption
	host  *harness.Node
}

func (h *edgeHost) path(name string) string { return filepath.Join(h.dir, name) }

func (h *edgeHost) join(node *harness.Member, released []string) {
	harness.Must(h.t, os.Mkdir(h.path("logs"), 0o700))
	harness.WriteFile(h.t, h.path("web.yaml"), fmt.Sprintf(`version: 1
agents:
  web:
    placement: hosts role=web
    sources:
      log: {type: taildir, filegroups: {app: %q}, channels: [disk]}
    channels:
      disk: {type: file}
    sinks:
      out: {type: kafka, channel: disk, kafka: {bootstrap.servers: "this-node:9092", topic: lines}}
`, h.path("logs/app.log.*")))
	node.Do("deploy", h.path("web.yaml"))
	harness.WriteFile(h.t, h.path("token"), node.Do("fleet", "token", "create"))
	h.startHost(released, "--token-file", h.path("token"))
}

func (h *edgeHost) hostCommand() []string {
	return append([]string{
		"agent", "--join", h.fleet, "--host-name", "web-1", "--label", "role=web",
		"--data", h.path("host"), "--allow-read", h.path("logs"), "--http", "127.0.0.1:0", "--ready-json",
	}, h.keys...)
}

// startHost without a token works only with the credentials that the host has stored.
func (h *edgeHost) startHost(wrap []string, more ...string) {
	h.host = harness.Start(h.t, h.path("host.stderr"), harness.Command(wrap, append(h.hostCommand(), more...)...))
	h.host.MustBeReady()
}

func (h *edgeHost) backlog() float64 { return harness.SumOfMetric(h.host, "sluice_channel_events{") }

func (h *edgeHost) logLines(lines []string) {
	f, err := os.OpenFile(h.path("logs/app.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	harness.Must(h.t, err)
	_, err = fmt.Fprintln(f, strings.Join(lines, "\n"))
	harness.Must(h.t, errors.Join(err, f.Close()))
}
