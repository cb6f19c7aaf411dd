//go:build unix

package hdfs_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/hdfs"
	"github.com/sluicehq/sluice/internal/client/hdfs/hdfstest"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// resumeWithin is the promise for the loss of a DataNode or of the active NameNode.
const resumeWithin = 30 * time.Second

// writeThrough keeps several files busy while fault runs, with one more that is idle
// and one that is only closed afterwards. No call may fail, and no byte may differ.
func writeThrough(t *testing.T, cluster *hdfstest.Cluster, c *hdfs.Client, dir string, fault func()) {
	const busy = 8 // so that the failed DataNode has each place in some pipeline
	ctx, content := t.Context(), randomBytes(64<<20)
	writers, sizes := make([]*hdfs.Writer, busy+2), make([]int, busy+2)
	write := func(i, n int, sync bool) (err error) {
		n = min(n, len(content)-sizes[i])
		err = writers[i].Write(ctx, content[sizes[i]:sizes[i]+n])
		if sizes[i] += n; err == nil && sync {
			err = writers[i].Sync(ctx, int64(sizes[i]))
		}
		return err
	}
	for i := range writers {
		writers[i] = create(t, c, fmt.Sprintf("%s/%d", dir, i))
		must(t, write(i, 1000+i, true))
	}
	faulted := make(chan struct{})
	var running sync.WaitGroup
	for i := range busy {
		running.Go(func() {
			for round, after := 0, 0; after < 6; round++ {
				if err := write(i, 777+i*i*5000, round%3 == 2); err != nil {
					t.Errorf("file %d: %v", i, err)
					return
				}
				select {
				case <-faulted:
					after++
				case <-time.After(time.Duration(round) * time.Millisecond):
				}
			}
		})
	}
	<-time.After(200 * time.Millisecond)
	func() {
		defer close(faulted)
		fault()
	}()
	began := time.Now()
	running.Wait()
	must(t, write(busy, 100, true))
	for i := range 10 {
		must(t, writeFile(t, c, fmt.Sprintf("%s/new/%d", dir, i), content[:5000]))
	}
	took := time.Since(began)
	if t.Logf("all files were written again %v after the fault", took.Round(time.Millisecond)); took > resumeWithin {
		t.Errorf("want at most %v", resumeWithin)
	}
	var want []byte
	for i, w := range writers {
		must(t, w.Close(ctx))
		want = append(want, content[:sizes[i]]...)
		sameBytes(t, fmt.Sprint("file ", i), hdfstest.Read(t, c, fmt.Sprintf("%s/%d", dir, i), 0), content[:sizes[i]])
	}
	sameBytes(t, "read by Hadoop", cluster.Hadoop(t, "dfs", "-Ddfs.client.socket-timeout=2000", "-cat", dir+"/?"), want)
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); <-time.After(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("gave up waiting until %s", what)
		}
	}
}

// restart starts a killed server, and waits until its log has one more of a line.
func restart(t *testing.T, cluster *hdfstest.Cluster, server, line string) {
	count := func() int {
		log, err := os.ReadFile(filepath.Join(cluster.Dir, server+".log"))
		must(t, err)
		return strings.Count(string(log), line)
	}
	before := count()
	cluster.Restart(t, server)
	await(t, server+" is back", func() bool { return count() > before })
}

func killedDataNode(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	c := cluster.Client(t, nil)
	func() {
		defer restart(t, cluster, "dn2", "Successfully sent block report")
		writeThrough(t, cluster, c, dir, func() { cluster.Kill(t, "dn2") })
		strict := cluster.Client(t, func(cfg *hdfs.Config) { cfg.MinReplicas = 3 })
		if err := writeFile(t, strict, dir+"/strict", []byte("x")); err == nil || !strings.Contains(err.Error(), "only 2 DataNodes") {
			t.Errorf("with three replicas required: %v", err)
		}
	}()
	n := 0
	await(t, "new blocks use the restarted DataNode", func() bool {
		n++
		must(t, writeFile(t, c, fmt.Sprint(dir, "/again/", n), []byte("x")))
		return c.Excluded() == 0
	})
}

func hungDataNode(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	pid := cluster.PID(t, "dn3")
	defer func() { must(t, syscall.Kill(pid, syscall.SIGCONT)) }()
	writeThrough(t, cluster, cluster.Client(t, nil), dir, func() { must(t, syscall.Kill(pid, syscall.SIGSTOP)) })
}

// DataNodes close a connection after a minute of silence, and a lease expires as soon.
func idlePipeline(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	c, other := cluster.Client(t, nil), cluster.Client(t, nil)
	w := create(t, c, dir+"/f")
	must(t, w.Write(t.Context(), []byte("before ")))
	must(t, w.Sync(t.Context(), 7))
	<-time.After(hdfs.LeaseSoftLimit + 15*time.Second)
	if holder, err := other.HolderOf(t.Context(), dir+"/f"); holder != hdfs.OtherSluice {
		t.Errorf("lease holder %v, %v: the lease was not renewed", holder, err)
	}
	must(t, w.Write(t.Context(), []byte("after")))
	must(t, w.Close(t.Context()))
	sameBytes(t, "file", hdfstest.Read(t, c, dir+"/f", 0), []byte("before after"))
	if report := string(cluster.Hadoop(t, "fsck", dir+"/f", "-files", "-blocks")); !strings.Contains(report, " 1 block(s)") {
		t.Errorf("the pipeline was replaced:\n%s", report)
	}
}

func TestWritesGoOnAfterANameNodeFailover(t *testing.T) {
	cluster := start(t, "hdfs-ha")
	activate := func(namenode string) {
		cluster.Hadoop(t, "haadmin", "-Dipc.client.connect.max.retries=0", "-transitionToActive", "--forceactive", namenode)
	}
	c := cluster.Client(t, smallBlocks)
	t.Run("killed", func(t *testing.T) {
		defer peers.AsHDFS(cluster.Servers.(*peers.Peer)).RestartNameNode(t, "nn1")
		writeThrough(t, cluster, c, hdfstest.NewDir(), func() {
			cluster.Kill(t, "nn1")
			activate("nn2")
		})
	})
	t.Run("made standby", func(t *testing.T) {
		writeThrough(t, cluster, c, hdfstest.NewDir(), func() {
			cluster.Hadoop(t, "haadmin", "-transitionToStandby", "nn2")
			activate("nn1")
		})
	})
}

func TestAnEncryptionZoneIsRefusedAtOnce(t *testing.T) {
	tier.Full(t)
	t.Setenv("SLUICE_PEER_HDFS", "") // a shared one has no key provider
	provider := "jceks://file" + filepath.Join(t.TempDir(), "keys.jceks")
	peer := peers.Start(t, "hdfs", "HDFS_PROPERTIES=hadoop.security.key.provider.path="+provider)
	cluster := hdfstest.Connect(t, peer, peer.Values)
	c, ctx := cluster.Client(t, nil), t.Context()
	cluster.Hadoop(t, "org.apache.hadoop.crypto.key.KeyShell", "create", "key", "-provider", provider)
	cluster.Kill(t, "nn") // it reads the keys when it starts
	restart(t, cluster, "nn", "IPC Server listener on")
	must(t, c.MkdirAll(ctx, "/zone"))
	cluster.Hadoop(t, "org.apache.hadoop.hdfs.tools.CryptoAdmin", "-createZone", "-keyName", "key", "-path", "/zone")

	wantError(t, c.CheckWritable(ctx, "/zone/new"), hdfs.ErrEncrypted, "/zone")
	wantError(t, writeFile(t, c, "/zone/f", []byte("clear text")), hdfs.ErrEncrypted, "/zone/f")
	if files := hdfstest.Files(t, c, "/zone"); len(files) > 0 {
		t.Errorf("left behind: %q", files)
	}
	cluster.Hadoop(t, "dfs", "-touchz", "/zone/theirs")
	_, err := c.Open(ctx, "/zone/theirs", 0)
	wantError(t, err, hdfs.ErrEncrypted, "/zone/theirs")
}
