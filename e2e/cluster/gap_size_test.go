package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// quietGapMax is above the gap of a quiet partition, however slowly a test runs.
const quietGapMax = 150_000

// burst writes records whose timestamps lie a second apart, in the past, and returns the last.
func burst(t *testing.T, client *kgo.Client, topic, tag string, count int) *kgo.Record {
	t.Helper()
	var records []*kgo.Record
	for i := range count {
		records = append(records, &kgo.Record{Topic: topic, Value: fmt.Append(nil, tag, i), Timestamp: time.Now().Add(time.Duration(i-count)*time.Second - time.Hour)})
	}
	harness.Must(t, client.ProduceSync(t.Context(), records...).FirstErr())
	return records[count-1]
}

func wantNextOffset(t *testing.T, client *kgo.Client, topic string, least, most int64) int64 {
	t.Helper()
	at := burst(t, client, topic, "next", 1).Offset
	if at < least || at > most {
		t.Errorf("%s continues at offset %d, want %d to %d", topic, at, least, most)
	}
	return at
}

func (n backedUpNode) startEmpty() {
	harness.Must(n.T, os.RemoveAll(n.Data()))
	n.Start()
}

func TestGapsAfterRestoresFromTheTier(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	n := newBackedUpNode(t, store)
	n.create("busy")
	n.topic(0, "", "create", "quiet", "--partitions", "1")
	burst(t, n.client, "busy", "a", 50_000)
	burst(t, n.client, "quiet", "a", 10)
	n.Stop()
	first, err := filepath.Glob(filepath.Join(strings.TrimPrefix(store.url, "file://"), "*"))
	harness.Must(t, err)

	n.startEmpty()
	n.restore(0, "complete: ", "--from-tier")
	n.restore(0, "--offset-gap is not applied", "--from-tier", "--offset-gap", "500")
	n.restore(2, "cannot be combined", "--from-tier", "--offset-gap", "500", "--keep-offsets")
	wantNextOffset(t, n.newClient(), "busy", 50_000, 50_000)
	n.topic(0, "", "delete", "quiet", "--yes")
	n.restore(0, "0-9", "--from-tier", "--topics", "quiet")
	wantNextOffset(t, n.newClient(), "quiet", 10, 10)
	n.Stop()
	n.startEmpty()
	n.restore(0, "complete: ", "--from-tier", "--offset-gap", "7000000")
	wantNextOffset(t, n.newClient(), "quiet", 7_000_011, 7_000_011)
	n.Stop()
	n.Start()
	harness.Until(t, "the store knows that the node runs", func() bool {
		return len(slices.DeleteFunc(store.files(), func(path string) bool { return !strings.Contains(path, "stopped-") })) == 2
	})
	n.Kill()

	// The peak has outlasted two restores and a restart, and the gap is no traffic.
	n.startEmpty()
	n.restore(0, "not stopped cleanly", "--from-tier")
	wantNextOffset(t, n.newClient(), "busy", 7_550_000, 12_000_000)
	used := wantNextOffset(t, n.newClient(), "quiet", 7_010_000, 7_000_000+quietGapMax)
	n.Stop()

	n.startEmpty()
	n.restore(1, "later generations", "--from-tier", "--accept-loss", "--source", filepath.Base(first[0]))
	wantNextOffset(t, n.newClient(), "quiet", used+1, 1<<40)
}

func TestGapsAfterAClusterIsRestoredFromFiles(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	for topic, count := range map[string]int{"busy": 50_000, "quiet": 10} {
		c.Create(topic, 1, 3)
		burst(t, c.NewClient(), topic, "a", count)
		mustAgree(c, topic)
	}
	for _, m := range c.Nodes[1:] {
		m.BackUp()
	}
	for _, m := range c.Nodes[1:] {
		m.LoseDisk()
		m.Restore()
	}
	c.StartAll()
	wantNextOffset(t, c.NewClient(), "busy", 550_000, 5_000_000)
	wantNextOffset(t, c.NewClient(), "quiet", 10_000, quietGapMax)
}

// gapLake is a node whose topic "orders" goes to a lake.
type gapLake struct {
	backedUpNode
	dir string
}

func newGapLake(t *testing.T, store tierStore, tiered bool) gapLake {
	l := gapLake{newBackedUpNode(t, store), filepath.Join(harness.WorkDir(t), "lake")}
	l.topic(0, "", "create", "orders", "--partitions", "1", "-c", fmt.Sprint("remote.storage.enable=", tiered))
	file := filepath.Join(l.Dir, "lake.yaml")
	harness.WriteFile(t, file, `version: 1
agents:
  lake:
    channels:
      c: {type: topic, topic: orders}
    sinks:
      k: {type: hdfs, channel: c, hdfs: {path: "file://`+l.dir+`", fileType: DataStream, fileSuffix: .txt, rollInterval: 1, rollSize: 0, rollCount: 0}}
`)
	harness.ExpectExit(t, 0, "", "deploy", file, "--server", l.Data())
	return l
}

// await waits for a record, and checks that the lake then has so many rows, all different.
func (l gapLake) await(last *kgo.Record, want int) {
	l.T.Helper()
	var rows []string
	harness.Until(l.T, "the lake has "+string(last.Value), func() bool {
		rows = nil
		files, _ := filepath.Glob(filepath.Join(l.dir, "*.txt"))
		for _, file := range files {
			text, _ := os.ReadFile(file)
			rows = append(rows, strings.Fields(string(text))...)
		}
		return slices.Contains(rows, string(last.Value))
	})
	if different := len(slices.Compact(slices.Sorted(slices.Values(rows)))); len(rows) != want || different != want {
		l.T.Errorf("the lake has %d rows of %d records, want %d", len(rows), different, want)
	}
}

// unplug keeps the sink from reading its checkpoint until the result is called.
func (l gapLake) unplug() (plug func()) {
	harness.Must(l.T, errors.Join(os.Rename(l.dir, l.dir+".away"), os.Symlink(l.dir, l.dir)))
	return func() { harness.Must(l.T, errors.Join(os.Remove(l.dir), os.Rename(l.dir+".away", l.dir))) }
}

// wantTruncation checks what a consumer that validates leader epochs is told after a lost record.
func wantTruncation(n backedUpNode, lost *kgo.Record, least, most int64) {
	n.T.Helper()
	at := kgo.NewOffset().At(lost.Offset + 1).WithEpoch(lost.LeaderEpoch)
	err := n.newClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{lost.Topic: {0: at}})).PollFetches(n.T.Context()).Err()
	if loss, ok := errors.AsType[*kgo.ErrDataLoss](err); !ok || loss.ResetTo < least || loss.ResetTo > most {
		n.T.Errorf("a consumer at offset %d gets %v, want a reset to offset %d to %d", lost.Offset+1, err, least, most)
	}
}

func TestNoReaderSkipsRecordsWhenABurstHasOutrunARestoresGap(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, route := range []string{"file", "backup in the tier", "tiered"} {
		t.Run(route, func(t *testing.T) {
			store := directoryStore(t)
			l := newGapLake(t, store, route == "tiered")
			l.await(burst(t, l.client, "orders", "a", 10), 10)
			l.Stop()
			stored, file := strings.TrimPrefix(store.url, "file://"), filepath.Join(l.Dir, "backup")
			harness.CopyDir(t, stored, stored+".old")
			harness.ExpectExit(t, 0, "", "backup", l.Data(), file)
			l.Start()
			lost := lastFetched(l.backedUpNode, burst(t, l.newClient(), "orders", "b", 100))
			l.await(lost, 110)
			l.Kill()
			harness.Must(t, errors.Join(os.RemoveAll(stored), os.Rename(stored+".old", stored), os.RemoveAll(l.Data())))

			plug := l.unplug()
			if route == "file" {
				harness.ExpectExit(t, 0, "a gap of 20 offsets", "restore", file, l.Data(), "--offset-gap", "20")
			}
			l.Start()
			l.restore(0, "", "--from-tier", "--offset-gap", "20")
			last := burst(t, l.newClient(), "orders", "c", 200)
			l.Stop()
			plug()
			l.Start()
			l.await(last, 310)
			wantTruncation(l.backedUpNode, lost, 10, last.Offset-199)
		})
	}
}

// lastFetched returns a record as a consumer sees it, with its leader epoch.
func lastFetched(n backedUpNode, r *kgo.Record) *kgo.Record {
	client := n.newClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: {0: kgo.NewOffset().At(r.Offset)}}))
	defer client.Close()
	fetches := client.PollFetches(n.T.Context())
	harness.Must(n.T, fetches.Err())
	return fetches.Records()[0]
}

func TestNothingIsLostWhenABurstHasOutrunAFailoversGap(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	east, west := newGapLake(t, directoryStore(t), false), newBackedUpNode(t, directoryStore(t))
	link := func(n backedUpNode, says string, args ...string) {
		t.Helper()
		harness.ExpectExit(t, 0, says, append([]string{"link", "--server", n.Data()}, args...)...)
	}
	awaitEqual := func(n backedUpNode) {
		harness.Until(t, "the copy is equal", func() bool {
			_, _, code := harness.Call(t, "link", "verify", "main", "--server", n.Data())
			return code == 0
		})
	}
	link(east.backedUpNode, "", "allow-standby", "User:ANONYMOUS")
	link(west, "", "create", "main", "--standby", "--from", east.Addr)
	east.await(burst(t, east.client, "orders", "a", 10), 10)
	awaitEqual(west)
	west.Stop()
	lost := lastFetched(east.backedUpNode, burst(t, east.client, "orders", "b", 100))
	east.await(lost, 110)
	east.Kill()

	plug := east.unplug()
	west.Start()
	link(west, "offset gap: 20 offsets", "failover", "main", "--offset-gap", "20")
	last := burst(t, west.newClient(), "orders", "c", 200)
	west.Stop()
	plug()
	west.Start()
	east.await(last, 310)
	wantTruncation(west, lost, 10, 30)

	east.Start()
	link(east.backedUpNode, "saved 100 records", "reverse", "main", "--from", west.Addr)
	awaitEqual(east.backedUpNode)
}

func TestACatchUpDropsTheGapOfABackupFileUnlessItWasChosen(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for next, flags := range map[[2]int64][]string{{20, 20}: nil, {5010, 5011}: {"--offset-gap", "5000"}} {
		n := newBackedUpNode(t, directoryStore(t))
		n.topic(0, "", "create", "quiet", "--partitions", "1")
		burst(t, n.client, "quiet", "a", 10)
		n.Stop()
		backup := filepath.Join(n.Dir, "backup")
		harness.ExpectExit(t, 0, "", "backup", n.Data(), backup)
		n.Start()
		burst(t, n.newClient(), "quiet", "b", 10)
		n.Stop()
		harness.Must(t, os.RemoveAll(n.Data()))
		harness.ExpectExit(t, 0, "", append([]string{"restore", backup, n.Data()}, flags...)...)
		n.Start()
		n.restore(0, "complete: ", "--from-tier")
		wantNextOffset(t, n.newClient(), "quiet", next[0], next[1])
	}
}
