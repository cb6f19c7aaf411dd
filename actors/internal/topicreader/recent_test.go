package topicreader

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/persistence/record"
)

func (c *cluster) wantRecent(s *Session, want string) {
	c.t.Helper()
	var bodies []string
	delivered := must(s.Recent(c.ctx, func(s *record.Slab, i int) { bodies = append(bodies, string(s.Body(i))) }))
	if got := fmt.Sprint(delivered, bodies); got != want {
		c.t.Errorf("Recent gives %s, want %s", got, want)
	}
}

func TestRecentHasTheCommittedRecordsThatRetentionLeft(t *testing.T) {
	c := newCluster(t)
	c.produce(0, "a0")
	r := c.node()
	r.cfg.Latest = true
	c.open(r).Close()
	s := c.open(r)
	c.wantRecent(s, "false []")
	c.produce(0, "a1", "a2")
	c.produce(2, "c0")
	c.deliver(s, "a1", "a2", "c0")
	c.check(commit(s, "file", "one"))
	c.produce(0, "a3")
	c.check(c.trim("orders", 1))
	c.wantRecent(c.open(r), "true [a2 a1 c0]")
}

func TestRecentLooksPastAbortedRecords(t *testing.T) {
	c := newCluster(t)
	c.produce(0, "a0", "a1")
	producer := c.connect(kgo.TransactionalID("shop"))
	c.check(producer.BeginTransaction())
	var aborted []*kgo.Record
	for range 2 * recentMax {
		aborted = append(aborted, &kgo.Record{Topic: "orders"})
	}
	c.check(producer.ProduceSync(c.ctx, aborted...).FirstErr())
	c.check(producer.EndTransaction(c.ctx, kgo.TryAbort))
	c.check(c.open(c.node()).Commit(Commit{Position: Position{0: 2*recentMax + 3}, State: map[string][]byte{"file": {1}}}))
	c.wantRecent(c.open(c.node()), "true [a1 a0]")
}
