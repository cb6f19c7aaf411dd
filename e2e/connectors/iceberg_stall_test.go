package connectors

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// mustBeRefused wants validate --connect and deploy to fail with some words, and to show no secret.
func mustBeRefused(t *testing.T, m *harness.Member, settings string, words ...string) {
	t.Helper()
	file := icebergFile(m.C, "orders", settings)
	for _, args := range [][]string{{"validate", "--connect", file}, {"deploy", file, "--timeout", "3s", "--server", m.HTTP}} {
		stdout, stderr, code := harness.Call(t, args...)
		if code == 0 || strings.Contains(stdout+stderr, "hunter2") {
			t.Errorf("%s with %s: exit code %d, want a failure without the secret:\n%s%s", args[0], settings, code, stdout, stderr)
		}
		harness.MustContain(t, stdout+stderr, words...)
	}
}

func TestIcebergDeploymentWithAWrongCatalogFails(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"error": {"code": 401, "type": "NotAuthorizedException", "message": "unknown token"}}`, http.StatusUnauthorized)
	}))
	t.Cleanup(refusing.Close)
	other := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(other.Close)
	closed, file := harness.FreeAddr(t), filepath.Join(t.TempDir(), "file")
	harness.WriteFile(t, file, "")
	for name, c := range map[string][]string{
		"nothing listens":         {fmt.Sprintf(`catalog: "http://%s"`, closed), closed, "refused"},
		"it is no catalog":        {fmt.Sprintf(`catalog: %q`, other.URL), other.Listener.Addr().String(), "404"},
		"the token is wrong":      {fmt.Sprintf(`catalog: %q, catalog.token: hunter2`, refusing.URL), "401", "unknown token"},
		"the secret is wrong":     {fmt.Sprintf(`catalog: %q, catalog.credential: "me:hunter2"`, refusing.URL), "401", "catalog.credential"},
		"the warehouse is a file": {fmt.Sprintf(`warehouse: "file://%s"`, file), file, "not a directory"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := harness.Standalone(t)
			m.Start()
			m.C.Create("orders", 2, 1)
			mustBeRefused(t, m, c[0], c[1:]...)
		})
	}
}

func TestIcebergStallShowsAndHeals(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := harness.Standalone(t)
	m.Start()
	m.C.Create("orders", 2, 1)
	table := localTable(m.C, "orders")
	metadata, away := filepath.Join(table, "metadata"), filepath.Join(m.C.Dir, "away")
	mustShowStall(t, m, localWarehouse(m.C), "not a directory", func() {
		harness.Must(t, os.Rename(metadata, away))
		harness.WriteFile(t, metadata, "")
	}, func() {
		harness.Must(t, os.Remove(metadata))
		harness.Must(t, os.Rename(away, metadata))
	})
	untilOrders(t, table, 0, 20)
}

func TestIcebergCatalogThatGoesAwayShowsAndHeals(t *testing.T) {
	tier.Full(t)
	peers.Home(t, "iceberg-readers")
	t.Parallel()
	catalog, m := peers.StartIceberg(t, nil, "sluice:right"), harness.Standalone(t)
	m.Start()
	m.C.Create("orders", 2, 1)
	mustBeRefused(t, m, fmt.Sprintf(`catalog: %q, catalog.credential: "sluice:hunter2"`, catalog.URL), "invalid_client", "catalog.credential")
	mustShowStall(t, m, fmt.Sprintf(`catalog: %q, catalog.credential: "sluice:right"`, catalog.URL), "refused",
		func() { catalog.Kill(t, "catalog") }, func() { catalog.Restart(t, "catalog") })
	pyiceberg := startEngine(t, "pyiceberg", "", peers.IcebergReader(t, "pyiceberg", catalog.URL, "sluice:right"))
	pyiceberg.mustReturn(t, "default.orders id true", ordersAsJSON(0, 20))
}

// mustShowStall sends ten orders before a fault, and ten during it. The node restarts during the fault.
func mustShowStall(t *testing.T, m *harness.Member, settings, cause string, begin, end func()) {
	m.Do("deploy", icebergFile(m.C, "orders", settings))
	metric := func(name string) float64 {
		return harness.SumOfMetric(m.Is(), "sluice_sink_table_"+name+"{", `table="`)
	}
	sendOrders(m.C, "orders", 0, 10, 10)
	untilCommitted(t, m)
	if commits, at := metric("commits_total"), metric("last_commit_timestamp_seconds"); commits < 1 || at <= 0 || metric("stalled") != 0 {
		t.Errorf("after a commit the metrics are %q", m.Metrics("sluice_sink_table_"))
	}

	begin()
	sendOrders(m.C, "orders", 10, 20, 10)
	untilShown := func(words ...string) {
		t.Helper()
		eventually(t, func() error {
			stdout, stderr, code := harness.Call(t, "health", "--server", m.HTTP)
			for _, word := range words {
				if code == 0 || strings.Count(stdout+stderr, word) != 1 {
					return fmt.Errorf("health ends with %d, and must say %q once:\n%s%s", code, word, stdout, stderr)
				}
			}
			return nil
		})
	}
	untilShown("orders cannot commit", "oldest uncommitted record", cause)
	if metric("stalled") != 1 || metric("oldest_uncommitted_age_seconds") <= 0 {
		t.Errorf("during a stall the metrics are %q", m.Metrics("sluice_sink_table_"))
	}
	harness.MustContain(t, m.Do("topology", "describe", "lake"), "OLDEST-UNCOMMITTED", cause)
	m.Kill()
	m.Begin()
	untilShown(cause)

	end()
	m.Is().UntilReady()
	untilCommitted(t, m)
	if metric("stalled") > 0 {
		t.Errorf("after the stall the metrics are %q", m.Metrics("sluice_sink_table_"))
	}
}
