package peers

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// HDFS is the peer hdfs or hdfs-ha. Its DataNodes are the servers dn1 to dn3, and its
// NameNodes nn, or nn1 and nn2. The user "hdfs" and the one who runs the test are
// superusers; "flume", "alice" and "bob" are not, and "flume" may impersonate them.
type HDFS struct {
	*Peer
	URL     string // fs.defaultFS: hdfs://127.0.0.1:PORT or hdfs://ha
	WebURL  string // the same as webhdfs://
	ConfDir string // for HADOOP_CONF_DIR
}

// StartHDFS starts a NameNode and three DataNodes. The variable HDFS_PROPERTIES in env
// adds KEY=VALUE lines to hdfs-site.xml.
func StartHDFS(t testing.TB, env ...string) *HDFS {
	t.Helper()
	return AsHDFS(Start(t, "hdfs", env...))
}

// StartHDFSHA is StartHDFS with an active and a standby NameNode.
func StartHDFSHA(t testing.TB, env ...string) *HDFS {
	t.Helper()
	return AsHDFS(Start(t, "hdfs-ha", env...))
}

// AsHDFS wraps a peer whose script uses hdfs/cluster.sh.
func AsHDFS(p *Peer) *HDFS {
	return &HDFS{Peer: p, URL: p.Values["url"], WebURL: p.Values["webhdfs"], ConfDir: p.Values["conf"]}
}

// hdfsWait bounds a command or a wait, on a machine that may be very busy.
const hdfsWait = 3 * time.Minute

// Run runs Hadoop's own client as a superuser and returns its output. The first argument
// is dfs, dfsadmin, ec, haadmin or fsck. Each call starts a JVM: use globs, not loops.
func (h *HDFS) Run(t testing.TB, args ...string) []byte {
	t.Helper()
	out, err := h.Try(args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// Try is Run for a command that may fail.
func (h *HDFS) Try(args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), hdfsWait)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, h.Values["hadoop"], args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "HADOOP_USER_NAME=hdfs"), &stderr
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("hadoop %q: %w\n%s", args, err, &stderr)
	}
	return out, nil
}

// RestartDataNode starts a killed DataNode and waits until it has reported its blocks.
func (h *HDFS) RestartDataNode(t testing.TB, name string) {
	t.Helper()
	reports := func() int {
		log, _ := os.ReadFile(filepath.Join(h.Dir, name+".log"))
		return bytes.Count(log, []byte("Successfully sent block report"))
	}
	before := reports()
	h.Restart(t, name)
	await(t, name+" to report its blocks", func() bool { return reports() > before })
}

// DataNodeAt is the name of the DataNode that has a port.
func (h *HDFS) DataNodeAt(t testing.TB, port string) string {
	t.Helper()
	for _, name := range []string{"dn1", "dn2", "dn3"} {
		if command, _ := os.ReadFile(filepath.Join(h.Dir, name+".cmd")); bytes.Contains(command, []byte(".port="+port+" ")) {
			return name
		}
	}
	t.Fatalf("no DataNode has port %s", port)
	return ""
}

// RestartNameNode starts a killed NameNode and waits until it has left safe mode. In
// an HA pair it is then the standby.
func (h *HDFS) RestartNameNode(t testing.TB, name string) {
	t.Helper()
	h.Restart(t, name)
	await(t, name+" to leave safe mode", func() bool {
		return h.jmx(name, "NameNodeInfo", "Safemode") == "" && h.jmx(name, "FSNamesystemState", "NumLiveDataNodes") != "0" &&
			h.jmx(name, "NameNodeStatus", "State") != unknown
	})
}

// Active is the name of the active NameNode.
func (h *HDFS) Active(t testing.TB) string {
	t.Helper()
	for _, name := range []string{"nn", "nn1", "nn2"} {
		if h.Values[name+".http"] != "" && h.jmx(name, "NameNodeStatus", "State") == "active" {
			return name
		}
	}
	t.Fatal("no NameNode is active")
	return ""
}

// Failover kills the active NameNode of an HA pair with SIGKILL, makes the other one
// active, and returns the name of the killed one, for RestartNameNode.
func (h *HDFS) Failover(t testing.TB) (killed string) {
	t.Helper()
	killed = h.Active(t)
	h.Kill(t, killed)
	h.Run(t, "haadmin", "-transitionToActive", "--forceactive", map[string]string{"nn1": "nn2", "nn2": "nn1"}[killed])
	return killed
}

const unknown = "unknown"

// jmx is an attribute of a NameNode's bean, or unknown.
func (h *HDFS) jmx(name, bean, attribute string) string {
	client := http.Client{Timeout: 30 * time.Second}
	resp, err := client.Get("http://" + h.Values[name+".http"] + "/jmx?get=Hadoop:service=NameNode,name=" + bean + "::" + attribute)
	if err != nil {
		return unknown
	}
	defer func() { _ = resp.Body.Close() }()
	var reply struct{ Beans []map[string]any }
	if json.NewDecoder(resp.Body).Decode(&reply) != nil || len(reply.Beans) == 0 || reply.Beans[0][attribute] == nil {
		return unknown
	}
	return fmt.Sprint(reply.Beans[0][attribute])
}

func await(t testing.TB, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(hdfsWait); !done(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s", hdfsWait, what)
		}
	}
}

// Activity counts the RPCs that the NameNode nn has had from clients, and the entries of its edit log.
// A WebHDFS request counts only with the RPCs that a DataNode makes for it.
func (h *HDFS) Activity(t testing.TB) (calls, edits int) {
	t.Helper()
	time.Sleep(11 * time.Second) // it caches its metrics for ten
	count := func(bean, attribute string) int {
		n, _ := strconv.ParseFloat(h.jmx("nn", bean, attribute), 64) // one that was never counted is unknown
		return int(n)
	}
	_, port, _ := strings.Cut(h.Values["nn.rpc"], ":")
	calls = count("RpcActivityForPort"+port, "RpcQueueTimeNumOps")
	for _, ofDataNodes := range []string{"SendHeartbeat", "BlockReceivedAndDeleted", "BlockReport"} {
		calls -= count("RpcDetailedActivityForPort"+port, ofDataNodes+"NumOps")
	}
	return calls, count("NameNodeActivity", "TransactionsNumOps")
}
