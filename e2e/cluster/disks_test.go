package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	// diskSize leaves about 280 MiB above the default reserve.
	diskSize = "512M"
	// diskPartitions is no multiple of three, so equal counts cannot make three disks even.
	diskPartitions = 10
	// unevenMax is by what share of its size a volume may be fuller than another. The main disk keeps
	// a tenth free, and partitions change disks only at a difference of 5 %.
	unevenMax = 0.15
)

// mountDisks gives a node that has not started three volumes. The first is its main disk.
func mountDisks(m *harness.Member) []*harness.Volume {
	main := harness.NewVolumeOfSize(m.C.T, diskSize)
	m.Data = main.Dir
	return []*harness.Volume{main, addDisk(m), addDisk(m)}
}

// addDisk lists a new volume for the node's next start.
func addDisk(m *harness.Member) *harness.Volume {
	v := harness.NewVolumeOfSize(m.C.T, diskSize)
	m.Args = append(m.Args, "--disk="+v.Dir)
	return v
}

func unlistDisk(m *harness.Member, v *harness.Volume) {
	m.Args = slices.DeleteFunc(m.Args, func(arg string) bool { return arg == "--disk="+v.Dir })
}

// describeDisk returns the volume's line of sluice disk list, or the zero value.
func describeDisk(m *harness.Member, v *harness.Volume) admin.Disk {
	var list admin.DiskList
	m.Ask(&list, "disk", "list")
	for _, disk := range list.Disks {
		if disk.Dir == v.Dir {
			return disk
		}
	}
	return admin.Disk{}
}

// awaitHealthNames waits until sluice cluster health fails at m, with a line that has the volume and its state.
func awaitHealthNames(m *harness.Member, v *harness.Volume, state string) {
	t := m.C.T
	t.Helper()
	var report string
	defer func() { t.Logf("health at %s: %s", m.Name(), report) }()
	harness.Until(t, fmt.Sprintf("health says that %s is %s", v.Dir, state), func() bool {
		stdout, stderr, code := harness.Call(t, "cluster", "health", "--all", "--server", m.Data)
		report = stdout + stderr
		return code == 1 && slices.ContainsFunc(strings.Split(report, "\n"), func(line string) bool {
			return strings.Contains(line, v.Dir) && strings.Contains(line, state)
		})
	})
}

// rememberRecords reads a topic up to its present end. The result checks that every node has those bytes.
func rememberRecords(c *harness.Cluster, topic string) (check func()) {
	t := c.T
	t.Helper()
	described, err := c.Topic(c.Admin(), topic)
	harness.Must(t, err)
	ends, err := c.Admin().ListEndOffsets(t.Context(), topic)
	harness.Must(t, errors.Join(err, ends.Error()))
	checksums := func(m *harness.Member) (sums []uint32) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), harness.StillMax)
		defer cancel()
		for p := range int32(len(described.Partitions)) {
			sum, err := harness.ReplicaSum(ctx, c.Client(), int32(m.Number), described.ID, topic, p, 0, ends[topic][p].Offset)
			if err != nil {
				t.Fatalf("read %s-%d from %s: %v", topic, p, m.Name(), err)
			}
			sums = append(sums, sum)
		}
		return sums
	}
	want := checksums(c.Nodes[1])
	return func() {
		t.Helper()
		for _, m := range c.Others() {
			if got := checksums(m); !slices.Equal(got, want) {
				t.Errorf("the partitions of %s on %s have the checksums %x, want %x", topic, m.Name(), got, want)
			}
		}
	}
}

// largeRecords writes batches that go straight into segments.
type largeRecords struct {
	client *kgo.Client
	topic  string
	rounds int
}

func newLargeRecords(c *harness.Cluster, topic string) *largeRecords {
	return &largeRecords{client: c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression())), topic: topic}
}

// write sends one record to each partition, so many times.
func (w *largeRecords) write(rounds int) error {
	for range rounds {
		w.rounds++
		var records []*kgo.Record
		for p := range int32(diskPartitions) {
			records = append(records, &kgo.Record{Topic: w.topic, Partition: p, Value: harness.ScrubValue(w.rounds, harness.FramedValue)})
		}
		// An idempotent client ignores the context of records that it has sent.
		giveUp := time.AfterFunc(harness.StillMax, w.client.Close)
		err := w.client.ProduceSync(context.Background(), records...).FirstErr()
		giveUp.Stop()
		if err != nil {
			return fmt.Errorf("produce round %d: %w", w.rounds, err)
		}
	}
	return nil
}

// during keeps writes in flight while a fault begins, and for a moment after.
func (w *largeRecords) during(t *testing.T, fault func()) {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- w.write(30) }()
	backoff.Sleep(t.Context(), 30*time.Millisecond)
	fault()
	harness.Must(t, <-done)
}

func mustBeEven(m *harness.Member, volumes []*harness.Volume) {
	var shares []float64
	var stats []string
	for _, v := range volumes {
		used, size := v.Usage()
		shares = append(shares, float64(used)/float64(size))
		stats = append(stats, fmt.Sprintf("%d of %d MiB (%d replicas)", used>>20, size>>20, describeDisk(m, v).Replicas))
	}
	m.C.T.Logf("%s uses %s", m.Name(), strings.Join(stats, ", "))
	if slices.Max(shares)-slices.Min(shares) > unevenMax {
		m.C.T.Errorf("the volumes of %s are filled to %.2f, want at most %.2f between them", m.Name(), shares, unevenMax)
	}
}

func TestNineDisksFillEvenlyAndOneFailsOneFillsAndOneIsRemoved(t *testing.T) {
	tier.Full(t)
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	harness.Describes.Store(t.Name(), c.Describe)
	volumes := map[*harness.Member][]*harness.Volume{}
	for _, m := range c.Others() {
		volumes[m] = mountDisks(m)
	}
	c.StartAll()
	c.Create("verify", diskPartitions, 3)
	load := newLargeRecords(c, "verify")
	harness.Must(t, load.write(480)) // 300 MiB, which no single volume takes
	checkOldRecords := rememberRecords(c, "verify")
	for _, m := range c.Others() {
		mustBeEven(m, volumes[m])
	}

	n1, n2, n3 := c.Nodes[1], c.Nodes[2], c.Nodes[3]
	failed, full, drained := volumes[n1][1], volumes[n2][2], volumes[n3][1]
	v := harness.StartVerify(t, c.Admin(), "--force", "--bootstrap-server", strings.Join(c.Seeds(), ","))
	awaitRecovery := func() {
		t.Helper()
		v.AwaitWrites()
		c.AwaitInSync("verify", diskPartitions, 3)
	}

	load.during(t, failed.Pull)
	awaitHealthNames(n2, failed, "offline")
	harness.Until(t, "no replica needs the failed disk", func() bool { return describeDisk(n1, failed).Replicas == 0 })
	awaitRecovery()

	var filler string
	load.during(t, func() { filler = full.Exhaust() })
	awaitHealthNames(n3, full, "full") // a warning; the exit code is the failed disk's
	awaitRecovery()

	load.during(t, func() { n1.Do("disk", "drain", drained.Dir, "--node", n3.Name()) })
	n1.Do("disk", "remove", drained.Dir, "--node", n3.Name())
	if left := harness.BytesIn(drained.Dir); left > 0 {
		t.Errorf("the removed disk still has %d bytes", left)
	}
	drained.Unmount()
	awaitRecovery()

	r, code := v.Interrupt()
	if code != 0 || r.Verdict != "passed" || r.Acknowledged == 0 || r.Found != r.Acknowledged {
		t.Errorf("sluice verify exits with %d: %+v", code, r)
	}
	totals.Records(r.Acknowledged, r.Lost)
	checkOldRecords()
	checkAllRecords := rememberRecords(c, "verify")
	t.Logf("after the faults:\n%s", n1.Do("disk", "list"))

	n1.Do("disk", "remove", failed.Dir)
	failed.Unmount()
	harness.Must(t, os.Remove(filler))
	n1.Do("cluster", "health", "--all", "--wait", "60s") // so no node has stopped: none was started again

	c.StopAll()
	unlistDisk(n1, failed)
	unlistDisk(n3, drained)
	for _, m := range c.Others() {
		m.Do("check", m.Data)
	}
	c.StartAll()
	n1.Do("cluster", "health", "--all", "--wait", "60s")
	checkAllRecords()
}
