package agent

import (
	"net"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// OpenTelemetry's SDK sends batches larger than the channel, and compares what the sink sends back.
func TestOTLPRelaysTheLogRecordsOfTheSDKUnchanged(t *testing.T) {
	tier.Full(t)
	python := filepath.Join(peers.Home(t, "otel"), "env", "bin", "python")
	for _, encoding := range []string{"protobuf", "json"} {
		t.Run(encoding, func(t *testing.T) {
			_, in, _ := net.SplitHostPort(harness.FreeAddr(t))
			_, out, _ := net.SplitHostPort(harness.FreeAddr(t))
			l := harness.NewLogAgent(t, harness.Choices(t, 1901), harness.LogAgentSettings{Channel: "file"})
			l.Configure("a1.sources.r1.type = otlp", "a1.sources.r1.port = "+in, "a1.sources.r1.token = t0ken",
				"a1.channels.c1.capacity = 400", "a1.channels.c1.transactionCapacity = 100", "a1.channels.c1.keep-alive = 30",
				"a1.sinks = k1", "a1.sinks.k1.type = otlp", "a1.sinks.k1.channel = c1", "a1.sinks.k1.endpoint = http://127.0.0.1:"+out, "a1.sinks.k1.encoding = "+encoding)
			n := l.Start()
			n.MustBeReady()
			output, err := exec.CommandContext(t.Context(), python, "../testdata/otlp_peer.py", in, out).CombinedOutput()
			if t.Logf("%s", output); err != nil {
				t.Fatalf("%v\n%s", err, n.Messages())
			}
			n.Stop()
		})
	}
}
