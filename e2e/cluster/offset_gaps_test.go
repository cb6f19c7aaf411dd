package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// commitAt sets the offset of a consumer group, and of the share group with "-share" after its name.
func commitAt(t *testing.T, c *harness.Cluster, group, topic string, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	harness.Until(t, "the groups commit", func() bool {
		altered, err := c.Admin().AlterShareGroupOffsets(t.Context(), group+"-share", offsets)
		return err == nil && altered.Error() == nil && c.Admin().CommitAllOffsets(t.Context(), group, offsets) == nil
	})
}

// awaitAtEnd waits until Kafka's tools would show no lag for the groups of commitAt.
func awaitAtEnd(t *testing.T, c *harness.Cluster, group, topic string) (end int64) {
	t.Helper()
	admin := kadm.NewClient(c.NewClient())
	harness.Until(t, group+" is at the end of "+topic, func() bool {
		ends, _ := admin.ListEndOffsets(t.Context(), topic)
		committed, _ := admin.FetchOffsets(t.Context(), group)
		shared, _ := admin.DescribeShareGroupOffsets(t.Context(), group+"-share")
		end = ends[topic][0].Offset
		return end > 0 && committed[topic][0].At == end && shared[group+"-share"].Offsets[topic][0].StartOffset == end
	})
	return end
}

func wantConsumed(t *testing.T, m *harness.Member, topic, flags, want string) {
	t.Helper()
	got := m.Do(append([]string{"topic", "consume", topic, "--exit"}, strings.Fields(flags)...)...)
	if strings.Join(strings.Fields(got), " ") != want {
		t.Errorf("%s with %s: got %q, want %q", topic, flags, got, want)
	}
}

func decodeRoute(t *testing.T, m *harness.Member, path string, answer any) {
	t.Helper()
	status, body, _ := strings.Cut(m.Is().Get(path), "\n")
	if err := json.Unmarshal([]byte(body), answer); err != nil || status != "200 OK" {
		t.Fatalf("%s: %s (%v): %s", path, status, err, body)
	}
}

func groupDigests(t *testing.T, m *harness.Member) (digests string) {
	var inventory struct{ Items []map[string]string }
	harness.Must(t, json.Unmarshal([]byte(m.Do("cluster", "inventory", "-o", "json")), &inventory))
	for _, item := range inventory.Items {
		if item["kind"] == "group-offsets" {
			digests += fmt.Sprintln(item)
		}
	}
	return digests
}

func TestOffsetGapsAreNoRecords(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store, topics := directoryStore(t), []string{"plain", "table", "tiered"}
	c := store.cluster(t, 1, "--tier-backup")
	c.StartAll()
	c.Create("plain", 1, 1)
	c.Create("table", 1, 1, "cleanup.policy", "compact")
	c.Create("tiered", 1, 1, "remote.storage.enable", "true")
	send := func(client *kgo.Client, topic, value string) int64 {
		r := &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)}
		harness.Must(t, client.ProduceSync(t.Context(), r).FirstErr())
		return r.Offset
	}
	c.Create("visits", 1, 1)
	commitAt(t, c, "idle", "visits", send(c.Client(), "visits", "read")+1)
	for i, nodes := range []int{1, 3} {
		producer := c.NewClient(kgo.TransactionalID("shop"))
		var last int64
		for _, topic := range topics {
			send(c.Client(), topic, fmt.Sprint("a", i))
			inTransaction(t, producer, kgo.TryCommit, func() { last = send(producer, topic, fmt.Sprint("b", i)) })
			commitAt(t, c, "slow", topic, 1)
			commitAt(t, c, "done", topic, last+1)
			c.Nodes[1].Do("group", "seek", "after-marker", "--topic", topic, "--to", "end")
		}
		before := groupDigests(t, c.Nodes[1])
		crashAtAPoint(t, c)
		c = store.cluster(t, nodes, "--tier-backup")
		c.StartAll()
		c.Nodes[1].Do("restore", "--from-tier")
		for _, topic := range topics {
			awaitAtEnd(t, c, "done", topic)
		}
		// A digest outlasts the gap that its group waits behind, also in a copy that has never had that gap.
		deleteAll(t, c, "visits", awaitAtEnd(t, c, "idle", "visits"))
		if after := groupDigests(t, c.Nodes[1]); after != before || before == "" {
			t.Errorf("the inventory has\n%sand had\n%s", after, before)
		}
	}
	for _, topic := range topics {
		send(c.Client(), topic, "c")
	}
	c.StopAll()
	c.StartAll()
	m := c.Nodes[2]
	for _, topic := range topics {
		wantConsumed(t, m, topic, "--offset -4", "b0 a1 b1 c")
		wantConsumed(t, m, topic, "--offset -2 --partition 0", "b1 c")
		wantConsumed(t, m, topic, "--offset -99", "a0 b0 a1 b1 c")
		var page struct {
			Records         []any
			Scanned, Before int
		}
		decodeRoute(t, m, "/api/v1/records?limit=4&topic="+topic, &page)
		if len(page.Records) != 4 || page.Scanned != 4 || page.Before != 1 {
			t.Errorf("the last records of %s are %+v, want 4 with one before", topic, page)
		}
	}
	const allLag = 3 * 2 * (4 + 1) // in each topic, of both kinds of "slow" and "done"
	m.Do("group", "delete", "after-marker", "idle", "idle-share", "--yes")
	harness.Until(t, "the metrics count records", func() bool {
		var sum float64
		for _, m := range c.Others() {
			sum += max(harness.SumOfMetric(m.Is(), "sluice_group_lag_records{"), 0) // a node may coordinate no group
		}
		return sum == allLag
	})
	type lags []struct{ Lag int }
	var listed lags
	var console struct{ Items lags }
	harness.Must(t, json.Unmarshal([]byte(m.Do("group", "list", "-o", "json")), &listed))
	if got := fmt.Sprint(listed); got != "[{3} {3} {12} {12}]" {
		t.Errorf("group list has the lags %s", got)
	}
	harness.Until(t, "the console has the same lags", func() bool {
		decodeRoute(t, m, "/api/v1/groups?sort=name", &console)
		return fmt.Sprint(console.Items) == fmt.Sprint(listed)
	})
	if got := strings.Join(strings.Fields(m.Do("topic", "list")), " "); !strings.Contains(got, "plain 1 1 5 table 1 1 5 tiered 1 1 5") {
		t.Errorf("topic list prints %q, want 5 records in each", got)
	}
	wantConsumed(t, m, "plain", "--offset -3 --group new", "a1 b1 c")
	for _, seek := range []string{"-4", "+3", "~2"} {
		m.Do("group", "seek", "replay", "--topic", "tiered", "--to", seek)
	}
	wantConsumed(t, m, "tiered", "--group replay", "a1 b1 c")
}

// deleteAll does what retention would to a topic that gets no more records.
func deleteAll(t *testing.T, c *harness.Cluster, topic string, end int64) {
	var ends kadm.Offsets
	ends.AddOffset(topic, 0, end, -1)
	deleted, err := c.Admin().DeleteRecords(t.Context(), ends)
	harness.Must(t, cmp.Or(err, deleted.Error()))
}

func crashAtAPoint(t *testing.T, c *harness.Cluster) {
	now := time.Now()
	harness.Until(t, "a restore point", func() bool { return tierOf(t, c.Nodes[1].HTTP).RestorePoint.After(now) })
	c.Nodes[1].Kill()
}

func TestALateCatchUpTakesBackTheOffsetsThatPassedItsGap(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	withTier := []string{"--tier", directoryStore(t).url, "--tier-interval", "1s"}
	c := &harness.Cluster{T: t, Dir: harness.WorkDir(t), Nodes: []*harness.Member{nil}, Args: withTier}
	m := c.Add()
	m.Listen = "" // standalone
	m.Start()
	c.Create("orders", 1, 1, "remote.storage.enable", "true")
	harness.ProduceTo(t, c.Client(), "orders", 1, "read")
	harness.Until(t, "a restore point", func() bool { return !tierOf(t, m.HTTP).RestorePoint.IsZero() })
	m.BackUp()
	harness.ProduceTo(t, c.Client(), "orders", 1, "unread")
	m.Stop()
	harness.Must(t, os.RemoveAll(m.Data))
	m.Restore()
	c.Args = nil
	m.Start()
	commitAt(t, c, "billing", "orders", 1)
	if end := awaitAtEnd(t, c, "billing", "orders"); end <= 2 {
		t.Fatalf("the log ends at %d, want a gap", end)
	}
	m.Stop()
	c.Args = withTier
	m.Start()
	m.Do("restore", "--from-tier")
	wantConsumed(t, m, "orders", "--group billing", "unread")
}
