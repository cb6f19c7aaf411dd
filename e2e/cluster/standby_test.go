package cluster

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/load/checker"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// primaryTerm is what was written to a topic while one cluster was the primary.
type primaryTerm struct {
	history *checker.History
	ends    []int64  // by partition
	gaps    [3]int64 // after the ends, if it ended in a failover
}

func readTopic(c *harness.Cluster, topic string) checker.Reads {
	c.T.Helper()
	reads, err := check.Read(c.T.Context(), check.Workload{Seeds: c.Seeds(), Topic: topic, Partitions: 3, Options: harness.Patient()})
	harness.Must(c.T, err)
	return reads
}

func endTerm(tr *harness.Trial) (term primaryTerm) {
	var err error
	term.history, err = tr.Load.Stop(tr.C.T.Context())
	harness.Must(tr.C.T, err)
	for _, p := range readTopic(tr.C, "orders") {
		term.ends = append(term.ends, p.End)
	}
	return term
}

// verifyTerms gives the checker each term's range of offsets, since each load numbers its records from 0.
func verifyTerms(c *harness.Cluster, topic string, terms ...primaryTerm) {
	c.T.Helper()
	all, from := readTopic(c, topic), make([]int64, 3)
	for n, term := range terms {
		var reads checker.Reads
		for i, p := range all {
			if p.Start = from[i]; n < len(terms)-1 || term.gaps[i] > 0 {
				p.End, p.Stable = term.ends[i], term.ends[i]
			}
			outside := func(e checker.Entry) bool { return e.Offset < p.Start || e.Offset >= p.End }
			p.All, p.Committed = slices.DeleteFunc(slices.Clone(p.All), outside), slices.DeleteFunc(slices.Clone(p.Committed), outside)
			reads = append(reads, p)
		}
		if report := checker.Judge(term.history, reads); !report.OK() || report.Visible == 0 {
			c.T.Errorf("term %d:\n%s", n+1, report)
		} else {
			c.T.Logf("term %d: %d records", n+1, report.Visible)
		}
		for i, end := range term.ends {
			from[i] = end + term.gaps[i]
		}
	}
}

// excuse takes back the acknowledgements behind the ends that a failover has reported, and returns those records.
func (term primaryTerm) excuse() (missing []string) {
	for id, w := range term.history.Writers {
		for seq, s := range w.Sent {
			if s.Offset >= term.ends[s.Partition] {
				missing = append(missing, fmt.Sprint(id, "/", seq))
				w.Sent[seq].Offset, w.Txns[s.Txn].Outcome = -1, checker.Unknown
			}
		}
	}
	return missing
}

func TestAStandbyTakesOverAndFailsBack(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	rnd, east, west := harness.Choices(t, 3800), harness.NewCluster(t, harness.ClusterSettings{}), harness.NewCluster(t, harness.ClusterSettings{})
	link := func(c *harness.Cluster, code int, says, command string) {
		t.Helper()
		t.Log(command+":\n", harness.ExpectExit(t, code, says, append(strings.Fields("link "+command), "--server", c.Nodes[1+rnd.IntN(3)].Data)...))
	}
	equal := func(c *harness.Cluster) {
		t.Helper()
		var out, errs string
		harness.Describes.Store(t.Name(), func() { t.Log(out, errs) })
		harness.Until(t, "both sides are equal", func() bool {
			time.Sleep(300 * time.Millisecond)
			out, errs, _ = harness.Call(t, "link", "verify", "main", "--server", c.Nodes[1].Data)
			return strings.Contains(out, "equal on both sides")
		})
	}
	bounce := func(c *harness.Cluster, tr *harness.Trial) {
		m := c.Leader("orders", rnd.Int32N(3))
		m.Kill()
		tr.Heals()
		tr.Flows(1500)
		m.Start()
		c.AwaitInSync("orders", 3, 3)
	}
	// The topology moves from cluster to cluster, and writes each record of "events" once.
	lake, topology := filepath.Join(east.Dir, "lake"), filepath.Join(east.Dir, "lake.yaml")
	harness.WriteFile(t, topology, fmt.Sprintf(`version: 1
agents:
  lake:
    channels:
      c: {type: topic, topic: events}
    sinks:
      k: {type: hdfs, channel: c, hdfs: {path: "file://%s", fileType: DataStream, rollCount: 1, rollInterval: 1, fileSuffix: .txt}}
`, lake))
	var events []string
	event := func(c *harness.Cluster, value string) {
		t.Helper()
		harness.Must(t, c.NewClient().ProduceSync(t.Context(), &kgo.Record{Topic: "events", Value: []byte(value)}).FirstErr())
		var files []string
		events = append(events, value+"\n")
		harness.Until(t, "the topology has written "+value, func() bool {
			files, _ = filepath.Glob(filepath.Join(lake, "*.txt"))
			return slices.Contains(harness.LinesOfFiles(t, files...), value+"\n")
		})
		harness.MustDeliver(t, harness.LinesOfFiles(t, files...), events)
	}
	east.Create("events", 1, 3)
	east.Create("open", 1, 3)
	east.Create("payments", 3, 3)
	east.Nodes[1].Do("deploy", topology)
	east.Nodes[1].Do("user", "create", "alice", "--generate")
	event(east, "1 in the east")
	tr := east.Begin(rnd, "orders", 3, 3)
	create := "create main --standby --from " + strings.Join(east.Seeds(), ",")
	link(west, 78, "allow-standby", create)
	link(east, 0, "User:ANONYMOUS", "allow-standby User:ANONYMOUS")
	link(west, 0, "was created", create)
	work := check.Workload{Seeds: east.Seeds(), Topic: "payments", Partitions: 3, Writers: 3, Transactions: 60, RecordsMax: 6, Abort: 0.25, Timeout: 20 * time.Second, Seed: rnd.Uint64(), Options: harness.Patient()}
	payments, err := check.Run(t.Context(), work)
	harness.Must(t, err)
	harness.Must(t, check.Settle(t.Context(), work))
	bounce(west, tr)
	bounce(east, tr)
	open := east.NewClient(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	harness.Must(t, open.BeginTransaction())
	harness.Must(t, open.ProduceSync(t.Context(), &kgo.Record{Topic: "open"}).FirstErr())
	equal(west)
	link(east, 1, "has taken no topic over", "reverse main --from "+west.Nodes[1].Kafka)
	// The standby gets the channel's position after this event, and not the event.
	link(west, 0, "now writable", "failover main --topics events")
	event(east, "only in the east")
	link(west, 0, "equal", "verify main --topics sluice.state.*")
	link(west, 0, "updated", "update main --throttle 1KiB")
	tr.Flows(3000)
	first := endTerm(tr)
	harness.Until(t, "the standby knows that it lags", func() bool {
		var status linkapi.LinkStatus
		out, _, _ := harness.Call(t, "link", "status", "main", "--output", "json", "--server", west.Nodes[1].Data)
		return json.Unmarshal([]byte(out), &status) == nil && status.Lag > 1000
	})
	for _, m := range east.Nodes[1:] {
		m.Kill()
	}

	var failover linkapi.LinkResult
	west.Nodes[2].Ask(&failover, "link", "failover", "main")
	harness.MustContain(t, fmt.Sprint(failover.Notes), "open-0: the transactions that were open")
	reported := int64(0)
	paid := primaryTerm{history: payments, ends: make([]int64, 3)}
	for _, p := range failover.Partitions {
		if p.Topic == "payments" {
			paid.ends[p.Partition], paid.gaps[p.Partition] = p.End, p.Next-p.End
		}
		if p.Topic == "orders" {
			first.ends[p.Partition], reported = p.End, reported+p.Lag
			first.gaps[p.Partition] = p.Next - p.End
		}
	}
	missing := first.excuse()
	if t.Logf("%d records are missing, and failover knew of %d", len(missing), reported); reported <= 0 || reported > int64(len(missing)) {
		t.Errorf("failover must report a part of them: %+v", failover)
	}
	verifyTerms(west, "orders", first)
	event(west, "2 in the west")
	west.Nodes[1].Do("user", "delete", "alice", "--yes")
	west.Nodes[1].Do("user", "create", "bob", "--generate")
	tr = west.WriteTo(rnd, "orders", 3, 3)

	east.StartAll()
	link(east, 0, "orders.cut-1", "reverse main --from "+strings.Join(west.Seeds(), ","))
	var saved []string
	for _, p := range readTopic(east, "orders.cut-1") {
		for _, e := range p.All {
			saved = append(saved, fmt.Sprint(e.Stamp.Writer, "/", e.Stamp.Seq))
		}
	}
	harness.MustDeliver(t, slices.Sorted(slices.Values(saved)), slices.Sorted(slices.Values(missing)))
	bounce(east, tr)
	second := endTerm(tr)
	link(east, 1, "topology lake runs at the source", "promote main --timeout 0s")
	west.Nodes[1].Do("undeploy", "lake")
	link(east, 0, "now writable", "promote main")
	if users := east.Nodes[1].Do("user", "list"); strings.Contains(users, "alice") || !strings.Contains(users, "bob") {
		t.Errorf("after the failback the users are\n%s\nwant only bob", users)
	}
	event(east, "3 in the east")
	tr = east.WriteTo(rnd, "orders", 3, 3)
	link(west, 0, "updated", "update main --throttle off")
	link(west, 0, "mirrors", "reverse main")
	third := endTerm(tr)
	equal(west)
	for _, c := range []*harness.Cluster{east, west} {
		verifyTerms(c, "orders", first, second, third)
		verifyTerms(c, "payments", paid)
	}
}
