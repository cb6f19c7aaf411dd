//go:build unix

package hdfs_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/client/hdfs"
	"github.com/sluicehq/sluice/internal/client/hdfs/hdfstest"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(b)
	return b
}

func create(t testing.TB, c *hdfs.Client, name string) *hdfs.Writer {
	t.Helper()
	w, err := c.Create(t.Context(), name)
	must(t, err)
	return w
}

func writeFile(t testing.TB, c *hdfs.Client, name string, content []byte) error {
	w, err := c.Create(t.Context(), name)
	if err != nil {
		return err
	}
	if err := w.Write(t.Context(), content); err != nil {
		return err
	}
	return w.Close(t.Context())
}

func sameBytes(t testing.TB, what string, got, want []byte) {
	t.Helper()
	if !bytes.Equal(got, want) {
		t.Errorf("%s: got %d bytes, which differ from the %d wanted", what, len(got), len(want))
	}
}

func wantError(t *testing.T, err, want error, text string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %q, want one line of %q with %q", err, want, text)
	}
}

func start(t testing.TB, name string) *hdfstest.Cluster {
	tier.Full(t)
	peer := peers.Start(t, name)
	return hdfstest.Connect(t, peer, peer.Values)
}

func smallBlocks(cfg *hdfs.Config) { cfg.BlockSize = 1 << 20 }

func TestWithRealHDFS(t *testing.T) {
	cluster := start(t, "hdfs")
	for _, test := range []struct {
		name string
		run  func(*testing.T, *hdfstest.Cluster, string)
	}{
		{"Hadoop reads what was written in odd pieces", oddPieces},
		{"we read what Hadoop wrote, from any offset", readsHadoopsFile},
		{"names are never overwritten", names},
		{"a listing has several pages", longListing},
		{"a crashed file is recovered and truncated", crashedFile},
		{"settings, user and proxy user reach the NameNode", identity},
		{"safe mode and quotas are named", refusals},
		{"an erasure-coded directory takes replicated files", erasureCoding},
		{"a corrupt replica is passed over", corruptReplica},
		{"an idle pipeline stays open", idlePipeline},
		{"writes go on when a DataNode is killed", killedDataNode},
		{"writes go on when a DataNode hangs", hungDataNode},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, cluster, hdfstest.NewDir()) })
	}
}

func oddPieces(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	c, content := cluster.Client(t, smallBlocks), randomBytes(5<<20)
	w := create(t, c, dir+"/f")
	syncs := make(chan error, 1)
	syncs <- nil
	for size := 0; size < len(content); {
		end := min(size+1+random.IntN(1<<random.IntN(20)), len(content))
		must(t, w.Write(t.Context(), content[size:end]))
		if size = end; size == len(content) {
			break
		}
		switch random.IntN(5) {
		case 0:
			must(t, w.Flush(t.Context()))
		case 1: // beside the next writes
			must(t, <-syncs)
			go func() { syncs <- w.Sync(t.Context(), int64(end)) }()
		}
	}
	must(t, <-syncs)
	must(t, w.Close(t.Context()))
	sameBytes(t, "read by Hadoop", cluster.Hadoop(t, "dfs", "-cat", dir+"/f"), content)
}

func readsHadoopsFile(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	c, content, local := cluster.Client(t, nil), randomBytes(2<<20+77), filepath.Join(t.TempDir(), "f")
	must(t, os.WriteFile(local, content, 0o600))
	must(t, c.MkdirAll(t.Context(), dir))
	cluster.Hadoop(t, "dfs", "-Ddfs.blocksize=1m", "-Ddfs.checksum.type=CRC32", "-Ddfs.bytes-per-checksum=1024", "-put", local, dir+"/f")
	for _, offset := range []int{0, 1, 1025, 1 << 20, 2<<20 + 76, len(content), len(content) + 1} {
		sameBytes(t, fmt.Sprint("from ", offset), hdfstest.Read(t, c, dir+"/f", int64(offset)), content[min(offset, len(content)):])
	}
}

func names(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	c, ctx := cluster.Client(t, nil), t.Context()
	must(t, writeFile(t, c, dir+"/a", []byte("a")))
	must(t, writeFile(t, c, dir+"/empty", nil))
	create(t, c, dir+"/open")
	for _, taken := range []string{"/a", "/open"} {
		wantError(t, writeFile(t, c, dir+taken, nil), fs.ErrExist, dir+taken)
		wantError(t, c.Rename(ctx, dir+"/empty", dir+taken), fs.ErrExist, dir+taken)
	}
	before, err := c.Stat(ctx, dir+"/a")
	must(t, err)
	must(t, c.Rename(ctx, dir+"/a", dir+"/b"))
	if after, err := c.Stat(ctx, dir+"/b"); err != nil || after.ID != before.ID || after.Size != 1 || after.Name != "b" {
		t.Errorf("renamed %+v to %+v, %v", before, after, err)
	}
	must(t, c.Remove(ctx, dir+"/b"))
	_, openErr := c.Open(ctx, dir+"/b", 0)
	for _, err := range []error{openErr, c.Remove(ctx, dir+"/b"), c.Rename(ctx, dir+"/b", dir+"/c"), c.List(ctx, dir+"/b", nil)} {
		wantError(t, err, fs.ErrNotExist, dir+"/b")
	}
	sameBytes(t, "empty file", hdfstest.Read(t, c, dir+"/empty", 0), nil)
}

func longListing(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	c := cluster.Client(t, nil)
	var got, want []string
	for i := range 1010 {
		want = append(want, fmt.Sprintf("%04d", i))
		must(t, c.MkdirAll(t.Context(), dir+"/"+want[i]))
	}
	must(t, c.List(t.Context(), dir, func(info hdfs.FileInfo) error { got = append(got, info.Name); return nil }))
	if !slices.Equal(got, want) {
		t.Errorf("listed %d entries, want %d in order", len(got), len(want))
	}
}

func crashedFile(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	crashed, next, ctx, content := cluster.Client(t, nil), cluster.Client(t, nil), t.Context(), randomBytes(3000)
	w := create(t, crashed, dir+"/f")
	must(t, w.Write(ctx, content[:1000]))
	must(t, w.Sync(ctx, 1000))
	must(t, w.Write(ctx, content[1000:]))
	must(t, w.Flush(ctx))
	holder := func(c *hdfs.Client, want hdfs.Holder) {
		t.Helper()
		if got, err := c.HolderOf(ctx, dir+"/f"); got != want || err != nil {
			t.Errorf("lease holder %v, %v; want %v", got, err, want)
		}
	}
	holder(crashed, hdfs.ThisClient)
	holder(next, hdfs.OtherSluice)

	must(t, next.RecoverLease(ctx, dir+"/f"))
	holder(next, hdfs.Nobody)
	sameBytes(t, "recovered", hdfstest.Read(t, next, dir+"/f", 0), content)
	must(t, w.Write(ctx, []byte("from a writer that was only thought dead")))
	if err := w.Sync(ctx, 3001); err == nil {
		t.Error("the old writer synced after its lease was taken")
	}
	must(t, next.Truncate(ctx, dir+"/f", 1000))
	sameBytes(t, "truncated", cluster.Hadoop(t, "dfs", "-cat", dir+"/f"), content[:1000])
}

func identity(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	must(t, cluster.Client(t, func(cfg *hdfs.Config) { cfg.Umask = 0 }).MkdirAll(t.Context(), dir))
	alice := cluster.Client(t, func(cfg *hdfs.Config) {
		cfg.User, cfg.ProxyUser, cfg.Umask, cfg.Replication, cfg.BlockSize, cfg.UseHostname = "flume", "alice", 0o027, 2, 2<<20, true
	})
	must(t, alice.MkdirAll(t.Context(), dir+"/hers"))
	must(t, writeFile(t, alice, dir+"/hers/f", []byte("x")))
	if got, want := string(cluster.Hadoop(t, "dfs", "-stat", "%u %a %r %o", dir+"/hers/f")), "alice 640 2 2097152\n"; got != want {
		t.Errorf("owner, mode, replication and block size are %q, want %q", got, want)
	}
	must(t, alice.CheckWritable(t.Context(), dir+"/hers/new/dir"))
	bob := cluster.Client(t, func(cfg *hdfs.Config) { cfg.User = "bob" })
	wantError(t, writeFile(t, bob, dir+"/hers/g", nil), fs.ErrPermission, "user=bob")
	wantError(t, bob.CheckWritable(t.Context(), dir+"/hers/new"), fs.ErrPermission, "user=bob")
	unauthorized := cluster.Client(t, func(cfg *hdfs.Config) { cfg.User, cfg.ProxyUser = "bob", "alice" })
	wantError(t, unauthorized.CheckWritable(t.Context(), dir), fs.ErrPermission, "not allowed to impersonate alice")
}

func refusals(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	c := cluster.Client(t, nil)
	must(t, c.MkdirAll(t.Context(), dir))
	cluster.Hadoop(t, "dfsadmin", "-setSpaceQuota", "1m", dir)
	wantError(t, writeFile(t, c, dir+"/f", []byte("x")), hdfs.ErrQuota, "DiskSpace quota of "+dir)
	cluster.Hadoop(t, "dfsadmin", "-setQuota", "2", dir)
	wantError(t, writeFile(t, c, dir+"/g", nil), hdfs.ErrQuota, "NameSpace quota")

	// To the NameNode, a block that fits no disk is a full cluster.
	huge := cluster.Client(t, func(cfg *hdfs.Config) { cfg.BlockSize = 1 << 47 })
	wantError(t, writeFile(t, huge, dir+"-huge", []byte("x")), hdfs.ErrNoDataNodes, "full")

	cluster.Hadoop(t, "dfsadmin", "-safemode", "enter")
	defer cluster.Hadoop(t, "dfsadmin", "-safemode", "leave")
	wantError(t, writeFile(t, c, dir+"-safe", nil), hdfs.ErrSafeMode, "safe mode")
	wantError(t, c.CheckWritable(t.Context(), dir), hdfs.ErrSafeMode, "safe mode")
}

func erasureCoding(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	c, content := cluster.Client(t, nil), randomBytes(3<<20+5)
	must(t, c.MkdirAll(t.Context(), dir))
	cluster.Hadoop(t, "ec", "-enablePolicy", "-policy", "XOR-2-1-1024k")
	cluster.Hadoop(t, "ec", "-setPolicy", "-path", dir, "-policy", "XOR-2-1-1024k")
	must(t, writeFile(t, c, dir+"/f", content))
	must(t, c.Truncate(t.Context(), dir+"/f", 3<<20))
	sameBytes(t, "read by Hadoop", cluster.Hadoop(t, "dfs", "-cat", dir+"/f"), content[:3<<20])

	cluster.Hadoop(t, "dfs", "-cp", dir+"/f", dir+"/striped")
	_, err := c.Open(t.Context(), dir+"/striped", 0)
	wantError(t, err, hdfs.ErrErasureCoded, "webhdfs://")
}

func corruptReplica(t *testing.T, cluster *hdfstest.Cluster, dir string) {
	c, content := cluster.Client(t, nil), randomBytes(700_000+rand.IntN(100_000))
	must(t, writeFile(t, c, dir+"/f", content))
	corrupt := func(datanode string) {
		must(t, filepath.WalkDir(filepath.Join(cluster.Dir, datanode), func(name string, entry fs.DirEntry, err error) error {
			if err != nil {
				return nil // the DataNode has just deleted it
			}
			if info, err := entry.Info(); err != nil || info.Size() != int64(len(content)) {
				return nil
			}
			damaged := bytes.Clone(content)
			damaged[300_000]++
			return os.WriteFile(name, damaged, 0o600)
		}))
	}
	corrupt("dn1")
	corrupt("dn2")
	for range 10 { // the NameNode shuffles the replicas
		sameBytes(t, "with one good replica", hdfstest.Read(t, c, dir+"/f", 0), content)
	}
	corrupt("dn3")
	r, err := c.Open(t.Context(), dir+"/f", 0)
	must(t, err)
	if n, err := new(bytes.Buffer).ReadFrom(r); n > 300_000 || err == nil || !strings.Contains(err.Error(), "checksum mismatch") {
		t.Errorf("with no good replica, read %d bytes and got %v", n, err)
	}
	must(t, c.Remove(t.Context(), dir+"/f"))
}
