package secure

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAnotherLocalUserCannotHaveTheNodeReadItsFiles(t *testing.T) {
	tier.Medium(t)
	if os.Getuid() != 0 {
		t.Skip("skipped: only root can be another user")
	}
	t.Parallel()
	dir := harness.WorkDir(t)
	private, copied, conf := filepath.Join(dir, "private.log"), filepath.Join(dir, "sluice"), filepath.Join(dir, "a.conf")
	program, err := os.ReadFile(harness.Binary())
	if err != nil {
		t.Fatal(err)
	}
	syscall.ForkLock.RLock() // a child that inherits the open copy would keep it from running
	for _, err := range []error{
		os.Chmod(dir, 0o755), os.WriteFile(copied, program, 0o755), os.WriteFile(private, []byte("private\n"), 0o600),
		os.WriteFile(conf, []byte("a.sources = r\na.channels = c\na.channels.c.type = memory\na.sources.r.channels = c\na.sources.r.type = TAILDIR\n"+
			"a.sources.r.filegroups = g\na.sources.r.filegroups.g = "+private+"\na.sources.r.positionFile = "+dir+"/positions.json\n"+
			"a.sinks = k\na.sinks.k.type = null\na.sinks.k.channel = c\n"), 0o644),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	syscall.ForkLock.RUnlock()
	// --insecure-public, as for a public Kafka port, does not open an API on loopback.
	n := harness.Start(t, filepath.Join(dir, "log"), harness.Command(nil, "serve", "--data", filepath.Join(dir, "d"), "--http", "127.0.0.1:0", "--kafka=", "--insecure-public", "--ready-json"))
	n.MustBeReady()
	as := func(uid uint32, args ...string) (string, error) {
		c := exec.Command(copied, append(args, "--server", "http://"+n.HTTP)...)
		c.Env, c.SysProcAttr = []string{"HOME=" + dir}, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
		out, err := c.CombinedOutput()
		return string(out), err
	}
	const nobody = 65534
	for _, args := range [][]string{{"deploy", conf}, {"plan", conf}, {"undeploy", "a"}} {
		if out, err := as(nobody, args...); err == nil || !strings.Contains(out, "only the node's user and root") {
			t.Errorf("%s as another user: got %v, %s; want a refusal", args[0], err, out)
		}
	}
	if out, err := as(nobody, "topology", "list"); err != nil {
		t.Errorf("another user cannot read: %v, %s", err, out)
	}
	if out, err := as(0, "deploy", conf); err != nil {
		t.Errorf("the node's user cannot deploy: %v, %s", err, out)
	}
}
