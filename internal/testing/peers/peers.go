// Package peers runs real servers, such as HDFS and an S3 store, for tests. README.md
// says how to fetch them; a test whose peer is not fetched is skipped.
package peers

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Peer is a running set of servers.
type Peer struct {
	Name   string
	Dir    string            // its state and logs
	Home   string            // its fetched files
	Values map[string]string // what its script passed to ready: addresses, keys, paths
	script string
}

// Home returns the directory of a fetched peer, or skips the test.
func Home(t testing.TB, name string) string {
	t.Helper()
	root := os.Getenv("SLUICE_PEERS")
	if root != "" && !filepath.IsAbs(root) {
		t.Fatalf("SLUICE_PEERS is %q; it must be an absolute path", root)
	}
	home := filepath.Join(root, name)
	if _, err := os.Stat(filepath.Join(home, ".fetched")); root == "" || err != nil {
		t.Skipf("skipped: needs the real %s; set SLUICE_PEERS to a directory and run e2e/peers/peers.sh get %s", name, name)
	}
	return home
}

// Start runs a peer until the test ends, with env (NAME=VALUE) for its script. If
// SLUICE_PEER_<NAME> is the directory of a running one, the test uses that instead.
func Start(t testing.TB, name string, env ...string) *Peer {
	t.Helper()
	p := &Peer{Name: name, Home: Home(t, name), script: findScript(t)}
	p.Dir = os.Getenv("SLUICE_PEER_" + strings.ToUpper(strings.NewReplacer("-", "_", ".", "_").Replace(name)))
	if p.Dir == "" {
		p.run(t, env)
	}
	data, err := os.ReadFile(filepath.Join(p.Dir, "peer.json"))
	if err == nil {
		err = json.Unmarshal(data, &p.Values)
	}
	if err != nil {
		t.Fatalf("peer %s: %v", name, err)
	}
	return p
}

func (p *Peer) run(t testing.TB, env []string) {
	t.Helper()
	// Not t.TempDir: its paths are too long for Unix sockets.
	dir, err := os.MkdirTemp("", "peer-"+p.Name+"-")
	if err != nil {
		t.Fatal(err)
	}
	p.Dir = dir
	var output strings.Builder
	cmd := exec.Command(p.script, "run", p.Name, dir)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr, cmd.WaitDelay = &output, &output, endWithParent(), time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		<-ended
		if t.Failed() {
			t.Logf("the logs of peer %s are in %s", p.Name, dir)
			return
		}
		_ = os.RemoveAll(dir)
	})
	for {
		select {
		case <-ended:
			t.Fatalf("peer %s did not start:\n%s", p.Name, &output)
		case <-time.After(100 * time.Millisecond):
			if _, err := os.Stat(filepath.Join(dir, "peer.json")); err == nil {
				return
			}
		}
	}
}

// Kill ends one of the peer's servers with SIGKILL, and waits until it is gone.
func (p *Peer) Kill(t testing.TB, server string) {
	t.Helper()
	p.control(t, "kill", server)
}

// Restart starts a killed server again. It does not wait until it serves.
func (p *Peer) Restart(t testing.TB, server string) {
	t.Helper()
	p.control(t, "start", server)
}

// PID is the process of a running server.
func (p *Peer) PID(t testing.TB, server string) int {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(p.Dir, server+".pid"))
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(data)))
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

func (p *Peer) control(t testing.TB, verb, server string) {
	t.Helper()
	if out, err := exec.Command(p.script, verb, p.Dir, server).CombinedOutput(); err != nil {
		t.Fatalf("peer %s: %s %s: %v\n%s", p.Name, verb, server, err, out)
	}
}

// findScript looks upwards from the working directory, which is the test's package.
func findScript(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		script := filepath.Join(dir, "e2e", "peers", "peers.sh")
		if _, err := os.Stat(script); err == nil {
			return script
		}
	}
	t.Fatal("e2e/peers/peers.sh is not found; run the test inside the repository")
	return ""
}

// isolated is inherited by a test's child processes, which keep what the test has set.
const isolated = "SLUICE_TEST_ISOLATED"

var storeVariable = regexp.MustCompile(`^(HADOOP_|HBASE_|AWS_|FLUME_CONF_DIR=)`)

// Isolate hides the machine's Hadoop, HBase and AWS settings from this process and its
// children, so that no test reaches a real cluster, bucket or KDC. TestMain calls it.
func Isolate() {
	if os.Getenv(isolated) != "" {
		return
	}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); storeVariable.MatchString(variable) {
			_ = os.Unsetenv(name) // fails only for an invalid name, as does Setenv
		}
	}
	for name, value := range map[string]string{
		isolated: "1", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_EC2_METADATA_DISABLED": "true",
	} {
		_ = os.Setenv(name, value)
	}
}
