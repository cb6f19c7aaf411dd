package peers

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

// slowPeer chooses its ports and binds none, as a JVM that is still starting. With its
// fixed seed, all its runs want the same ones.
const slowPeer = `
RANDOM=1
run() { ready ports="$(for _ in {1..40}; do free_port; done | xargs)"; }
`

func TestPeersThatRunSideBySideShareNoPort(t *testing.T) {
	tier.Slow(t)
	if _, err := exec.LookPath("flock"); err != nil {
		t.Skip("skipped: peers.sh needs flock")
	}
	installPeer(t, "slow", slowPeer)

	const runs = 3
	runOf := map[string]int{}
	for run := range runs {
		for port := range strings.FieldsSeq(Start(t, "slow").Values["ports"]) {
			if other, taken := runOf[port]; taken {
				t.Errorf("runs %d and %d both got port %s", other, run, port)
			}
			runOf[port] = run
		}
	}
	if len(runOf) != runs*40 {
		t.Errorf("got %d different ports, want %d", len(runOf), runs*40)
	}
}

// installPeer makes Start find a copy of peers.sh that has one fetched peer.
func installPeer(t *testing.T, name, script string) {
	t.Helper()
	main, err := os.ReadFile(findScript(t))
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	for path, content := range map[string]string{
		"e2e/peers/peers.sh":          string(main),
		"e2e/peers/" + name + ".sh":   script,
		"cache/" + name + "/.fetched": "",
	} {
		path = filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(root)
	t.Setenv("SLUICE_PEERS", filepath.Join(root, "cache"))
}
