package connectors

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// procedureTimeout ends a script that hangs outside its own waits.
const procedureTimeout = 10 * time.Minute

// Each script runs with Flume 1.11, and with sluice linked as flume-ng. e2e/README.md says how to write one.
func TestOperatingProceduresEndAsWithFlume(t *testing.T) {
	tier.Full(t)
	jars := filepath.Join(peers.Home(t, "flume"), "lib")
	for _, program := range []string{"java", "jps", "ps", "pgrep", "ss", "curl", "logrotate", "unshare"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("skipped: there is no %s", program)
		}
	}
	dir, err := filepath.Abs("../testdata/procedures")
	harness.Must(t, err)
	scripts, err := filepath.Glob(filepath.Join(dir, "*.sh"))
	if len(scripts) == 0 {
		t.Fatalf("no procedures in %s: %v", dir, err)
	}
	for _, script := range scripts {
		name := strings.TrimSuffix(filepath.Base(script), ".sh")
		for _, product := range []string{"flume", "sluice"} {
			t.Run(name+"/"+product, func(t *testing.T) {
				t.Parallel()
				env := []string{"PRODUCT=" + product, "FLUME_JARS=" + jars}
				if product == "flume" && strings.HasPrefix(name, "kafka-") {
					env = append(env, "KAFKA_JARS="+filepath.Join(harness.JavaJars(t), "flume-kafka"))
				}
				runProcedure(t, script, env)
			})
		}
	}
}

func runProcedure(t *testing.T, script string, env []string) {
	ctx, cancel := context.WithTimeout(t.Context(), procedureTimeout)
	defer cancel()
	env = append(env, "PROCEDURE="+script, "SLUICE="+harness.Binary(), "PATH="+os.Getenv("PATH"))
	cmd := harness.Sandboxed(ctx, t, filepath.Join(filepath.Dir(script), "support", "run.sh"), env)
	cmd.Dir = harness.WorkDir(t)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
