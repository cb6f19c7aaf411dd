package secure

import (
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// The steps of docs/secure/secure-a-running-cluster.md, each under producers.
func TestTwoRollingRestartsSecureAnOpenClusterAndLoseNothing(t *testing.T) {
	tier.Full(t)
	const longestSilence = 10 * time.Second
	open := harness.NewCluster(t, harness.ClusterSettings{})
	rnd := harness.Choices(t, 1800)
	dir := filepath.Join(open.Dir, "secure")
	harness.ExpectExit(t, 0, "", "security", "init", dir, "n1", "n2", "n3")
	// secured is the same nodes as clients of their new ports see them.
	secured := &harness.Cluster{T: t, Dir: open.Dir, Nodes: []*harness.Member{nil}}
	var oldRoutes, newRoutes []string
	for _, m := range open.Nodes[1:] {
		oldRoutes, newRoutes = append(oldRoutes, m.Listen), append(newRoutes, secured.Add().Listen)
	}
	options := append(harness.Patient(), harness.AsInitialAdmin(t, dir)...)
	secured.Call.Do(func() {
		secured.One = harness.NewClient(t, append(options, kgo.SeedBrokers(secured.Seeds()...))...)
	})
	roll := func(tr *harness.Trial, more func(old, next *harness.Member) []string) {
		for _, i := range rnd.Perm(3) {
			m, next := open.Nodes[1+i], secured.Nodes[1+i]
			m.Stop()
			tr.Heals()
			m.Args = slices.Concat([]string{
				"--settings", filepath.Join(dir, m.Name(), "sluice.yaml"), "--cluster", next.Listen, "--routes", strings.Join(newRoutes, ","),
			}, more(m, next))
			m.Start()
			tr.C.AwaitInSync(tr.Topic, 6, 3)
			tr.Flows(300)
		}
	}

	before := open.Begin(rnd, "before", 6, 3)
	roll(before, func(old, next *harness.Member) []string {
		return []string{
			"--kafka", "PLAINTEXT://" + old.Kafka + ",SASL_SSL://" + next.Kafka, "--super-users", "admin;ANONYMOUS",
			"--cluster-previous", old.Listen, "--cluster-previous-routes", strings.Join(oldRoutes, ","),
		}
	})
	before.Gap("first rolling restart", longestSilence)
	before.Judge()
	ends, err := open.Admin().ListEndOffsets(t.Context(), "before")
	if err != nil {
		t.Fatal(err)
	}

	secured.Create("after", 6, 3)
	w := check.Workload{Seeds: secured.Seeds(), Topic: "after", Partitions: 6, Writers: 3, Timeout: harness.StillMax, Seed: rnd.Uint64(), Options: options}
	load, err := check.StartLoad(t.Context(), w, harness.TrialEvery)
	if err != nil {
		t.Fatal(err)
	}
	after := &harness.Trial{C: secured, Topic: w.Topic, Partitions: 6, Replicas: 3, Work: w, Load: load, Began: time.Now()}
	after.Flows(500)
	load.Mark()
	roll(after, func(_, next *harness.Member) []string { return []string{"--kafka", "SASL_SSL://" + next.Kafka} })
	after.Gap("second rolling restart", longestSilence)
	after.Judge()

	w.Topic = "before"
	reads, err := check.Read(t.Context(), w)
	if err != nil {
		t.Fatal(err)
	}
	for p, read := range reads {
		if want := ends["before"][int32(p)].Offset; read.Start != 0 || read.End != want {
			t.Errorf("partition %d of the first topic has the offsets %d to %d, want 0 to %d", p, read.Start, read.End, want)
		}
	}
	for _, addr := range slices.Concat(open.Seeds(), oldRoutes) {
		if c, err := net.DialTimeout("tcp", addr, time.Second); err == nil {
			_ = c.Close()
			t.Errorf("the open port %s is still served", addr)
		}
	}
	open.StopAll()
}
