package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/monitoring"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestTheAlertReferenceIsUpToDate(t *testing.T) {
	const page = "../../docs/reference/alerts.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	parts := regexp.MustCompile(`(?s)^(.*<!-- Generated: [^\n]*\n).*(<!-- End of .*)$`).FindStringSubmatch(string(text))
	if parts == nil {
		t.Fatalf("%s has no marks for the table of alerts", page)
	}
	want := parts[1] + "\n" + monitoring.AlertTable() + "\n" + parts[2]
	if os.Getenv("SLUICE_ACCEPT") == "1" {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(text) != want {
		t.Errorf("%s is out of date; run SLUICE_ACCEPT=1 go test ./cmd/sluice -run Reference", page)
	}
}

func TestMonitoringRulesPassPromtool(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed; Debian has it in the package prometheus")
	}
	var rules, stderr strings.Builder
	if code := run([]string{"generate", "alerts"}, &rules, &stderr); code != 0 {
		t.Fatalf("exit code %d: %s", code, &stderr)
	}
	cases, err := os.ReadFile("testdata/alerts_test.yml")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(rules.String(), -1) {
		if !strings.Contains(string(cases), `alertname="`+m[1]+`"`) {
			t.Errorf("%s does not fire in testdata/alerts_test.yml", m[1])
		}
	}
	dir := t.TempDir()
	for name, content := range map[string][]byte{"alerts.yml": []byte(rules.String()), "alerts_test.yml": cases} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range []string{"check rules --lint-fatal alerts.yml", "test rules alerts_test.yml"} {
		promtool := exec.Command("promtool", strings.Fields(args)...)
		promtool.Dir = dir
		if out, err := promtool.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", args, err, out)
		}
	}
}
