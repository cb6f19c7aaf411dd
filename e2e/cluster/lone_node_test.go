package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	loneTopic      = "t"
	lonePartitions = 4
)

// loneNode is a node with three bays, of which the first is for its main disk. A disk is a directory, and
// mounting it makes its bay a link to it.
type loneNode struct {
	t     *testing.T
	rnd   *rand.Rand
	dir   string
	addr  string
	disks int // made so far
	node  *harness.Node
	args  []string

	mu           sync.Mutex
	acknowledged [lonePartitions]map[int64][]byte // and not trimmed
}

func newLoneNode(t *testing.T, rnd *rand.Rand) *loneNode {
	n := &loneNode{t: t, rnd: rnd, dir: harness.WorkDir(t), addr: harness.FreeAddr(t)}
	for p := range n.acknowledged {
		n.acknowledged[p] = map[int64][]byte{}
	}
	return n
}

func (n *loneNode) bay(i int) string { return filepath.Join(n.dir, fmt.Sprint("bay", i)) }

func (n *loneNode) newDisk() string {
	n.disks++
	name := fmt.Sprint("disk", n.disks)
	harness.Must(n.t, os.Mkdir(filepath.Join(n.dir, name), 0o700))
	return name
}

func (n *loneNode) mount(disks [3]string) {
	for i, disk := range disks {
		harness.Must(n.t, errors.Join(os.Symlink(disk, n.bay(i)+".new"), os.Rename(n.bay(i)+".new", n.bay(i))))
	}
}

func (n *loneNode) start(disks [3]string) {
	n.mount(disks)
	args := []string{"serve", "--data", n.bay(0), "--disk", n.bay(1), "--disk", n.bay(2), "--kafka", n.addr, "--http", "127.0.0.1:0", "--ready-json"}
	n.node = harness.Start(n.t, filepath.Join(n.dir, "stderr"), harness.Command(nil, append(args, n.args...)...))
}

func (n *loneNode) shell(args ...string) error {
	c := exec.Command(args[0], args[1:]...)
	c.Dir = n.dir
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w: %s", args, err, out)
	}
	return nil
}

func (n *loneNode) copyOf(disk string) string {
	to := n.newDisk()
	n.copyOver(disk, to)
	return to
}

// copyOver deletes nothing that to has besides, like rsync without --delete.
func (n *loneNode) copyOver(from, to string) {
	harness.Must(n.t, n.shell("cp", "-a", "--remove-destination", from+"/.", to))
}

// truncateFiles deletes or truncates some files of a copy.
func (n *loneNode) truncateFiles(disk string) string {
	files := slices.Sorted(maps.Keys(n.contents(disk)))
	for range 1 + n.rnd.IntN(2) {
		path := filepath.Join(n.dir, disk, files[n.rnd.IntN(len(files))])
		if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() && n.rnd.IntN(2) == 0 {
			n.t.Logf("truncate %s", path)
			harness.Must(n.t, os.Truncate(path, n.rnd.Int64N(info.Size()/2+1)))
		} else {
			n.t.Logf("delete %s", path)
			harness.Must(n.t, os.RemoveAll(path))
		}
	}
	return disk
}

// readOnlyView returns false unless the test may mount.
func (n *loneNode) readOnlyView(disk string) (string, bool) {
	view := n.newDisk()
	if os.Getuid() != 0 || n.shell("mount", "--bind", "-o", "ro", disk, view) != nil {
		return "", false
	}
	n.t.Cleanup(func() { harness.Must(n.t, n.shell("umount", "--lazy", view)) })
	return view, true
}

// contents returns the checksum of each file of a disk, and the target of each link.
func (n *loneNode) contents(disk string) map[string]string {
	files, root := map[string]string{}, filepath.Join(n.dir, disk)
	harness.Must(n.t, fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Type() == fs.ModeSymlink:
			files[name], err = os.Readlink(filepath.Join(root, name))
		case strings.HasPrefix(name, "badger/"), name == "ballast": // large, and mostly holes
			files[name] = ""
		case entry.Type().IsRegular():
			var b []byte
			if b, err = os.ReadFile(filepath.Join(root, name)); len(b) > 0 { // a start makes a lock that is missing
				files[name] = fmt.Sprint(len(b), crc32.ChecksumIEEE(b))
			}
		}
		return err
	}))
	return files
}

func (n *loneNode) do(args ...string) string {
	n.t.Helper()
	out, errs, code := harness.Call(n.t, append(args, "--server", n.bay(0))...)
	if code != 0 {
		n.t.Fatalf("sluice %q exits with %d: %s%s\n%s", args, code, out, errs, n.node.Messages())
	}
	return out
}

func (n *loneNode) createTopic() {
	client := n.client()
	defer client.Close()
	_, err := kadm.NewClient(client).CreateTopic(n.t.Context(), lonePartitions, 1, map[string]*string{"segment.bytes": new("100000")}, loneTopic)
	harness.Must(n.t, err)
}

func (n *loneNode) awaitHealthy() {
	n.t.Helper()
	n.do("cluster", "health", "--wait", "60s")
}

// awaitVerdict waits until the node is healthy, and returns "", or until health names a failed disk.
func (n *loneNode) awaitVerdict() (report string) {
	harness.Until(n.t, "the node is healthy, or names a disk", func() bool {
		out, errs, code := harness.Call(n.t, "cluster", "health", "--server", n.bay(0))
		if report = out + errs; code == 0 {
			report = ""
		}
		return code == 0 || strings.Contains(report, "is offline") || strings.Contains(report, "is read-only")
	})
	return report
}

func (n *loneNode) writableDataDisks() (dirs []string) {
	var list admin.DiskList
	harness.Must(n.t, json.Unmarshal([]byte(n.do("disk", "list", "-o", "json")), &list))
	for _, disk := range list.Disks {
		if !disk.Main && disk.State != admin.DiskOffline && disk.State != admin.DiskReadOnly {
			dirs = append(dirs, disk.Dir)
		}
	}
	return dirs
}

func (n *loneNode) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))...)
	harness.Must(n.t, err)
	return client
}

// record is small, which the index holds, or large, which goes into a segment.
func (n *loneNode) record() *kgo.Record {
	value := fmt.Appendf(nil, "%016x", n.rnd.Uint64())
	return &kgo.Record{Topic: loneTopic, Partition: n.rnd.Int32N(lonePartitions), Value: bytes.Repeat(value, []int{4, 2000}[n.rnd.IntN(2)])}
}

func (n *loneNode) note(r *kgo.Record, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil {
		n.acknowledged[r.Partition][r.Offset] = r.Value
	}
}

func (n *loneNode) write(records int) {
	client := n.client()
	defer client.Close()
	ctx, cancel := context.WithTimeout(n.t.Context(), harness.StillMax)
	defer cancel()
	for range records {
		r, err := client.ProduceSync(ctx, n.record()).First()
		harness.Must(n.t, err)
		n.note(r, nil)
	}
}

func (n *loneNode) killWhileWriting() {
	client := n.client(kgo.ProducerBatchMaxBytes(70_000))
	defer client.Close()
	const records = 200
	answered := make(chan struct{}, records)
	for range records {
		client.Produce(n.t.Context(), n.record(), func(r *kgo.Record, err error) {
			n.note(r, err)
			answered <- struct{}{}
		})
	}
	for range 1 + n.rnd.IntN(records/2) {
		<-answered
	}
	n.node.Kill()
}

// trim deletes the older half of a partition.
func (n *loneNode) trim() {
	p := n.rnd.Int32N(lonePartitions)
	offsets := slices.Sorted(maps.Keys(n.acknowledged[p]))
	if len(offsets) == 0 {
		return
	}
	client := n.client()
	defer client.Close()
	to, request := offsets[len(offsets)/2], kadm.Offsets{}
	request.AddOffset(loneTopic, p, to, -1)
	answers, err := kadm.NewClient(client).DeleteRecords(n.t.Context(), request)
	harness.Must(n.t, errors.Join(err, answers.Error()))
	maps.DeleteFunc(n.acknowledged[p], func(offset int64, _ []byte) bool { return offset < to })
}

func (n *loneNode) mustServeAll() {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	left := 0
	for _, records := range n.acknowledged {
		left += len(records)
	}
	client := n.client(kgo.ConsumeTopics(loneTopic))
	defer client.Close()
	ctx, cancel := context.WithTimeout(n.t.Context(), harness.StillMax)
	defer cancel()
	for left > 0 {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			n.t.Fatalf("%d acknowledged records are not served\n%s", left, n.node.Messages())
		}
		for r := range fetches.RecordsAll() {
			want, acknowledged := n.acknowledged[r.Partition][r.Offset]
			if !acknowledged {
				continue
			}
			if left--; !bytes.Equal(r.Value, want) {
				n.t.Fatalf("offset %d of partition %d has another record than was acknowledged", r.Offset, r.Partition)
			}
		}
	}
}
