package replica_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// cost is what the members of a group say to each other in a second.
type cost struct{ messages, bytes float64 } // bytes beside the records

// costOf is what it costs a group of three to commit so many batches a second, each
// by itself.
func costOf(t *testing.T, batches int64) (c cost) {
	x := &history{world: newWorld(t, 1, 3, false, replica.NoBug), size: 3}
	for _, id := range x.ids {
		x.hosts[id].start()
	}
	x.await("a leader", func() bool { return x.leader() != nil })
	var write func()
	write = func() {
		x.leader().propose("a value")
		x.at(x.now+second/batches, write)
	}
	if batches > 0 {
		write()
	}
	x.run(60 * second) // what there is to say after an election is said
	const span = 100
	x.spoil = func(m *raftpb.Message) bool {
		c.messages++
		c.bytes += float64(len(replica.AppendMessage(nil, replica.Group{}, m)))
		for _, e := range m.GetEntries() {
			c.bytes -= float64(len(e.GetData()))
		}
		return false
	}
	x.run(span * second)
	if x.fault != "" {
		t.Fatal(x.fault)
	}
	return cost{c.messages / span, c.bytes / span}
}

// The tables of docs/internals/replication.md are what the simulation says: an idle partition is silent,
// however many there are.
func TestWhatReplicationCostsIsAsTheReadmeSays(t *testing.T) {
	if tier.Sample() {
		t.Skip("it counts, and runs with SLUICE_LONG=1, without -short")
	}
	rates := []int64{0, 1, 10, 100}
	var costs []cost
	var b strings.Builder
	b.WriteString("| batches a second | messages a second | bytes a second beside the records |\n|---|---|---|\n")
	for _, n := range rates {
		c := costOf(t, n)
		costs = append(costs, c)
		fmt.Fprintf(&b, "| %d | %.1f | %.0f |\n", n, c.messages, c.bytes)
	}
	if costs[0] != (cost{}) {
		t.Errorf("an idle group says %+v, want nothing", costs[0])
	}
	b.WriteString("\n| nodes | replicas on each | all idle | 1 % with 10 batches a second | all with 10 batches a second |\n|---|---|---|---|---|\n")
	const partitions = 10_000
	for _, nodes := range []float64{3, 10, 30, 100} {
		each := func(share float64) string {
			return fmt.Sprintf("%.0f, %.1f", share*partitions*costs[2].messages/nodes, share*partitions*costs[2].bytes/nodes/1000)
		}
		fmt.Fprintf(&b, "| %.0f | %.0f | 0, 0 | %s | %s |\n", nodes, 3*partitions/nodes, each(0.01), each(1))
	}
	text, err := os.ReadFile("../../docs/internals/replication.md")
	if err != nil {
		t.Fatal(err)
	}
	const begin, end = "<!-- cost -->\n", "<!-- end of cost -->"
	before, rest, _ := strings.Cut(string(text), begin)
	is, after, ok := strings.Cut(rest, end)
	switch {
	case !ok:
		t.Fatal("docs/internals/replication.md has no place for the tables")
	case is == b.String():
	case os.Getenv("UPDATE_README") == "":
		t.Errorf("the tables of README.md are not what is so (UPDATE_README=1 writes them):\n%s", b.String())
	default:
		if err := os.WriteFile("../../docs/internals/replication.md", []byte(before+begin+b.String()+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
