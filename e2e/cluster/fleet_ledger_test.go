package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestADeadLetterBeforeACrashDoesNotCountAsDelivered(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	f.Create("small", 1, 1, "max.message.bytes", "1000")
	harness.ExpectExit(t, 0, "", "acl", "allow", "edge", "write", "--topic", "small", "--bootstrap-server", f.Nodes[1].Kafka, "--command-config", f.login())
	f.run(0, "", "deploy", f.topology("topic: lines", "topic: small"))
	h := f.host("web-1", "--label", "role=web").start()
	log, err := os.Create(filepath.Join(h.logs, "app.log"))
	harness.Must(t, err)
	defer func() { harness.Must(t, log.Close()) }()
	const crashes = 4 // a report may store the ledger just before one of them, but hardly before all
	for i := int64(1); i <= crashes; i++ {
		_, err := log.WriteString("fits\n" + strings.Repeat("x", 1500) + "\n")
		harness.Must(t, err)
		// If the last kill came before the sink's commit was stored, this run also settles those events.
		h.awaitOwnLedger(func(l agent.Ledger) bool { return l.Received == 2 && l.DeadLettered >= 1 && l.Held == 0 })
		h.Kill()
		h.start()
	}
	f.await("the ledger has every line", func(v admin.Fleet) bool { return v.Ledger.Received == 2*crashes })
	f.await("half of them are dead letters", func(v admin.Fleet) bool {
		return v.Ledger == agent.Ledger{Received: 2 * crashes, Delivered: crashes, DeadLettered: crashes} && v.Topics["small"] == crashes
	})
}

func TestAHostWaitsOutALongQuotaDelayAndSaysSo(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	setQuota := func(bytesPerSecond float64) {
		_, err := f.Admin().AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("edge")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: bytesPerSecond}},
		}})
		harness.Must(t, err)
	}
	setQuota(1)
	f.run(0, "", "deploy", f.topology())
	h := f.host("web-1", "--label", "role=web").start()
	h.write(15) // one delivery
	f.awaitLedger()
	h.write(50)
	f.await("the host holds the next lines, and says why", func(v admin.Fleet) bool {
		return v.Ledger == agent.Ledger{Received: 65, Delivered: 15, Held: 50} && strings.Contains(v.Hosts[0].Reason, "produce quota")
	})
	if h.Stop(); h.Said(`msg="connected to`) != 1 {
		t.Errorf("the delay has cost the host its connection:\n%s", h.Messages())
	}
	setQuota(1e9)
	h.start()
	if duplicates := f.awaitLines(); duplicates != 0 {
		t.Errorf("%d lines are in the topic twice", duplicates)
	}
	f.awaitLedger()
}

// awaitOwnLedger asks the host itself, whose counts are those since its start.
func (h *edgeHost) awaitOwnLedger(done func(agent.Ledger) bool) {
	client, err := admin.NewClient(h.data)
	harness.Must(h.f.T, err)
	harness.Until(h.f.T, "the host has settled its events", func() bool {
		status, err := client.Status(h.f.T.Context())
		return err == nil && len(status.Agents) == 1 && done(status.Agents[0].Ledger)
	})
}
