package hbase

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/hbase/hbasetest"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func start(t *testing.T) (*hbasetest.Cluster, *Client) {
	cluster := hbasetest.Start(t)
	c := New(Config{ZooKeeper: zookeeper.Ensemble{cluster.ZooKeeper}, ZnodeParent: "/hbase", Table: "t", Family: "f", Timeout: time.Minute})
	t.Cleanup(c.Close)
	return cluster, c
}

// puts makes a put of each "row=value".
func puts(pairs ...string) []Mutation {
	var all []Mutation
	for _, pair := range pairs {
		row, value, _ := strings.Cut(pair, "=")
		all = append(all, Mutation{Row: []byte(row), Cells: []Cell{{[]byte("q"), []byte(value)}}})
	}
	return all
}

func mustWrite(t *testing.T, c *Client, mutations []Mutation) (rejected map[int]string) {
	t.Helper()
	rejected = map[int]string{}
	if err := c.Write(t.Context(), mutations, func(i int, reason error) { rejected[i] += reason.Error() }); err != nil {
		t.Fatal(err)
	}
	return rejected
}

func wantTable(t *testing.T, cluster *hbasetest.Cluster, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	for _, row := range cluster.Rows() {
		got[row.Key] = row.Cells["q"]
	}
	if !maps.Equal(got, want) {
		t.Errorf("the table holds %v, want %v", got, want)
	}
}

func TestEachServerGetsOneCallAndEachRegionOneLookup(t *testing.T) {
	cluster, c := start(t)
	cluster.Split("b", "c", "d")
	for range 3 {
		mustWrite(t, c, puts("d=1", "a=2", "c9=3", "b=4", "bz=5"))
	}
	if scans, multis := cluster.Calls("Scan"), cluster.Calls("Multi"); scans != 4 || multis != 6 {
		t.Errorf("3 writes to 4 regions on 2 servers made %d lookups and %d calls, want 4 and 6", scans, multis)
	}
}

func TestWritesFollowSplitsMovesAndMerges(t *testing.T) {
	cluster, c := start(t)
	for i, change := range []func(){func() {}, func() { cluster.Split("b", "c") }, cluster.Move, func() { cluster.Split() }} {
		change()
		v := fmt.Sprint(i)
		mustWrite(t, c, puts("a="+v, "b="+v, "c="+v))
		wantTable(t, cluster, map[string]string{"a": v, "b": v, "c": v})
	}
}

func TestTheLastPutToARowWinsWhenAnEarlierOneIsRetried(t *testing.T) {
	cluster, c := start(t)
	busy := true
	cluster.SetFaults(hbasetest.Faults{Throw: func(_, value string) string {
		if value == "old" && busy {
			busy = false
			return "RegionTooBusyException"
		}
		return ""
	}})
	mustWrite(t, c, puts("a=old", "a=new"))
	wantTable(t, cluster, map[string]string{"a": "new"})
}

func TestOnlyWhatHBaseCanNeverTakeIsRejected(t *testing.T) {
	cluster, c := start(t)
	c.config.MaxCellBytes = 40000
	cluster.Split("c")
	cluster.SetFaults(hbasetest.Faults{MaxValueBytes: 5, Throw: func(_, value string) string {
		return map[string]string{"bad": "constraint.ConstraintException"}[value]
	}})
	mutations := puts("a=1", "b=too long", "b2=2", "=3", strings.Repeat("r", 32768)+"=4", "d=bad", "e=5", "f="+strings.Repeat("v", 40000))
	rejected := mustWrite(t, c, append(mutations, Mutation{Row: []byte("g")}))
	want := map[int]string{1: "exceeds limit of 5", 3: "is empty", 4: "32768 bytes", 5: "ConstraintException", 7: "keyvalue.maxsize", 8: "no column"}
	for i, reason := range want {
		if strings.Count(rejected[i], reason) != 1 || len(rejected) != len(want) {
			t.Errorf("mutation %d: want one rejection with %q among %d, got %v", i, reason, len(want), rejected)
		}
	}
	wantTable(t, cluster, map[string]string{"a": "1", "b2": "2", "e": "5"})
}

func TestALargeWriteGoesInBoundedCalls(t *testing.T) {
	cluster, c := start(t)
	value := strings.Repeat("v", maxChunkBytes/2)
	mustWrite(t, c, puts("a="+value, "b="+value, "c=1"))
	if calls, rows := cluster.Calls("Multi"), len(cluster.Rows()); calls != 2 || rows != 3 {
		t.Errorf("got %d calls and %d rows, want 2 and 3", calls, rows)
	}
}

func TestAFailureNamesItsCauseAndRejectsNothing(t *testing.T) {
	tier.Medium(t)
	closed, err := freeport.Addr()
	if err != nil {
		t.Fatal(err)
	}
	for want, test := range map[string]struct {
		faults hbasetest.Faults
		change func(*Config)
	}{
		"table t: it does not exist":  {faults: hbasetest.Faults{Missing: true}},
		"table t: it is disabled":     {faults: hbasetest.Faults{Disabled: true}},
		`no column family "f"`:        {faults: hbasetest.Faults{Family: "other"}},
		"no response within 200ms":    {hbasetest.Faults{Silent: true}, func(c *Config) { c.Timeout = 200 * time.Millisecond }},
		"correct znodeParent":         {change: func(c *Config) { c.ZnodeParent = "/other" }},
		"no ZooKeeper server answers": {change: func(c *Config) { c.ZooKeeper = zookeeper.Ensemble{closed} }},
	} {
		cluster, c := start(t)
		if cluster.SetFaults(test.faults); test.change != nil {
			test.change(&c.config)
		}
		written := c.Write(t.Context(), puts("a=1"), func(_ int, reason error) { t.Errorf("%s: rejected: %v", want, reason) })
		for _, err := range []error{written, c.Verify(t.Context())} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
		}
	}
}

func TestAWriteEndsWithItsContext(t *testing.T) {
	cluster, c := start(t)
	ctx, cancel := context.WithCancel(t.Context())
	mustWrite(t, c, puts("a=1"))
	cluster.SetFaults(hbasetest.Faults{Silent: true, Throw: func(_, _ string) string { cancel(); return "" }})
	if err := c.Write(ctx, puts("a=2"), nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
}

func TestAMutationWithoutAResultIsNotTakenForApplied(t *testing.T) {
	w := write{client: New(Config{}), mutations: puts("a=1", "b=2"), failures: make([]error, 2)}
	response, _ := pb.Parse(pb.Builder{}.Message(1, pb.Builder{}.Message(1, pb.Builder{}.Uint(1, 1))))
	err := w.settle(&multi{regions: []*regionActions{{&region{}, []int{0, 1}}}}, response)
	if err != nil || w.failures[0] == nil || w.failures[1] != nil {
		t.Errorf("got %v and failures %v, want only the first mutation failed", err, w.failures)
	}
}

func TestTheParentOfASplitIsSkipped(t *testing.T) {
	row := func(name string, info pb.Builder) pb.Message {
		cell := func(qualifier string, value []byte) pb.Builder {
			return pb.Builder{}.String(1, name).String(3, qualifier).Bytes(6, value)
		}
		m, _ := pb.Parse(pb.Builder{}.Message(1, cell("regioninfo", append([]byte(pbMagic), info...))).Message(1, cell("server", []byte("::1:16020"))))
		return m
	}
	r, err := regionFor([]byte("m"), []pb.Message{row("parent", pb.Builder{}.String(3, "k").Bool(6, true)), row("merged", nil)})
	if err != nil || string(r.name) != "merged" || r.server != "[::1]:16020" {
		t.Errorf("got %+v, %v; want the region merged on [::1]:16020", r, err)
	}
}

func FuzzResponses(f *testing.F) {
	f.Add([]byte("\xff\x00\x00\x00\x01xPBUF\x0a\x03\x0a\x01h"))
	f.Add(pb.Builder{}.Message(1, pb.Builder{}.Message(1, nil)).Message(5, nil).Delimited(pb.Builder{}.Uint(1, 1).Delimited(nil)))
	f.Fuzz(func(t *testing.T, data []byte) {
		parseMetaZnode(data)
		response, thrown, err := parseResponse(data, 1)
		if thrown != nil && strings.ContainsAny(thrown.Error(), "\x1b\n") {
			t.Errorf("control characters in %q", thrown)
		}
		if err == nil && thrown == nil {
			_, _ = regionFor([]byte("row"), response.Messages(5))
			w := write{client: New(Config{}), mutations: puts("a=1"), failures: make([]error, 1)}
			_ = w.settle(&multi{regions: []*regionActions{{&region{}, []int{0}}}}, response)
		}
	})
}
