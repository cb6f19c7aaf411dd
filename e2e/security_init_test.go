package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// securedNode runs one node from the files of sluice security init, and returns their directory.
func securedNode(t *testing.T) (*node, string) {
	t.Helper()
	work := workDir(t)
	dir := filepath.Join(work, "secure")
	if _, errs, code := call(t, "security", "init", dir); code != 0 {
		t.Fatal(errs)
	}
	n := start(t, filepath.Join(work, "stderr"), command(nil, "serve", "--settings", filepath.Join(dir, "n1", "sluice.yaml"),
		"--data", filepath.Join(work, "data"), "--kafka", "SASL_SSL://127.0.0.1:0", "--http", "127.0.0.1:0", "--ready-json"))
	n.mustBeReady()
	return n, dir
}

func TestJavaToolsTakeTheClientPropertiesOfSecurityInit(t *testing.T) {
	onlyAtFullCounts(t)
	j := &java{served: served{dir: workDir(t)}, t: t, jars: os.Getenv("SLUICE_JAVA")}
	if j.jars == "" {
		t.Skip("skipped: SLUICE_JAVA names no directory that e2e/java/get.sh has filled")
	}
	n, dir := securedNode(t)
	j.addr = n.kafka
	config := filepath.Join(dir, "client.properties")
	j.tool("TopicCommand", "--command-config", config, "--create", "--topic", "orders")
	line := strings.Repeat("many TLS records ", 30_000) + "\n"
	j.toolWith(line, "ConsoleProducer", "--producer.config", config, "--topic", "orders")
	if got := j.tool("consumer.ConsoleConsumer", "--consumer.config", config, "--topic", "orders", "--from-beginning", "--max-messages", "1"); !strings.Contains(got, line) {
		t.Errorf("read %d bytes, want the %d that were written", len(got), len(line))
	}
	n.stop()
}

func TestKcatTakesTheFileOfSecurityInitAlsoAfterABrokenRenewal(t *testing.T) {
	long(t)
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("skipped: there is no kcat")
	}
	n, dir := securedNode(t)
	ctx, cancel := context.WithTimeout(t.Context(), stillMax)
	defer cancel()
	list := func(args ...string) ([]byte, error) {
		return exec.CommandContext(ctx, "kcat", append(args, "-b", n.kafka, "-L")...).CombinedOutput()
	}
	until(t, "the log says that the client rejects the certificate", func() bool {
		_, _ = list("-X", "security.protocol=ssl", "-m", "1") // it does not know the CA
		return n.said("reason=rejected") > 0
	})

	keystore := filepath.Join(dir, "n1", "node.pem")
	if err := os.WriteFile(keystore, []byte("broken"), 0o600); err != nil {
		t.Fatal(err)
	}
	// Polling reports a broken file once for each listener, and SIGHUP each time.
	until(t, "SIGHUP tries the file", func() bool {
		return n.cmd.Process.Signal(syscall.SIGHUP) == nil && n.said("cannot reload the TLS keystore") > 2
	})
	if out, err := list("-F", filepath.Join(dir, "kcat.conf")); err != nil || !strings.Contains(string(out), "1 brokers") {
		t.Errorf("kcat: %v: %s", err, out)
	}
	if _, errs, code := call(t, "security", "renew", dir); code != 0 {
		t.Fatal(errs)
	}
	until(t, "both listeners have the new certificate", func() bool { return n.said("reloaded the TLS keystore") == 2 })
	n.stop()
}
