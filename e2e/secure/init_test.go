package secure

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// securedNode runs one node from the files of sluice security init, and returns their directory.
func securedNode(t *testing.T) (*harness.Node, string) {
	t.Helper()
	work := harness.WorkDir(t)
	dir := filepath.Join(work, "secure")
	harness.ExpectExit(t, 0, "", "security", "init", dir)
	n := harness.Start(t, filepath.Join(work, "stderr"), harness.Command(nil, "serve", "--settings", filepath.Join(dir, "n1", "sluice.yaml"),
		"--data", filepath.Join(work, "data"), "--kafka", "SASL_SSL://127.0.0.1:0", "--http", "127.0.0.1:0", "--ready-json"))
	n.MustBeReady()
	return n, dir
}

func TestJavaToolsTakeTheClientPropertiesOfSecurityInit(t *testing.T) {
	tier.Full(t)
	j := &harness.Java{Served: harness.Served{Dir: harness.WorkDir(t)}, T: t, Jars: os.Getenv("SLUICE_JAVA")}
	if j.Jars == "" {
		t.Skip("skipped: SLUICE_JAVA names no directory that e2e/java/get.sh has filled")
	}
	n, dir := securedNode(t)
	j.Addr = n.Kafka
	config := filepath.Join(dir, "client.properties")
	j.Tool("TopicCommand", "--command-config", config, "--create", "--topic", "orders")
	line := strings.Repeat("many TLS records ", 30_000) + "\n"
	j.ToolWith(line, "ConsoleProducer", "--producer.config", config, "--topic", "orders")
	if got := j.Tool("consumer.ConsoleConsumer", "--consumer.config", config, "--topic", "orders", "--from-beginning", "--max-messages", "1"); !strings.Contains(got, line) {
		t.Errorf("read %d bytes, want the %d that were written", len(got), len(line))
	}
	n.Stop()
}

func TestKcatTakesTheFileOfSecurityInitAlsoAfterABrokenRenewal(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("skipped: there is no kcat")
	}
	n, dir := securedNode(t)
	ctx, cancel := context.WithTimeout(t.Context(), harness.StillMax)
	defer cancel()
	list := func(args ...string) ([]byte, error) {
		return exec.CommandContext(ctx, "kcat", append(args, "-b", n.Kafka, "-L")...).CombinedOutput()
	}
	harness.Until(t, "the log says that the client rejects the certificate", func() bool {
		_, _ = list("-X", "security.protocol=ssl", "-m", "1") // it does not know the CA
		return n.Said("reason=rejected") > 0
	})

	keystore := filepath.Join(dir, "n1", "node.pem")
	harness.WriteFile(t, keystore, "broken")
	// Polling reports a broken file once for each listener, and SIGHUP each time.
	harness.Until(t, "SIGHUP tries the file", func() bool {
		return n.Cmd.Process.Signal(syscall.SIGHUP) == nil && n.Said("cannot reload the TLS keystore") > 2
	})
	if out, err := list("-F", filepath.Join(dir, "kcat.conf")); err != nil || !strings.Contains(string(out), "1 brokers") {
		t.Errorf("kcat: %v: %s", err, out)
	}
	harness.ExpectExit(t, 0, "", "security", "renew", dir)
	harness.Until(t, "both listeners have the new certificate", func() bool { return n.Said("reloaded the TLS keystore") == 2 })
	n.Stop()
}
