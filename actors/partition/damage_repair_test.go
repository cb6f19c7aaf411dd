package partition_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/topic/logscan"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// damageCase is a partition of three replicas that all have the same six batches.
type damageCase struct {
	*cluster
	want    []string
	stalled uint64 // the node that the watchdogs report as not working
}

func newDamageCase(t *testing.T, batchBytes int) *damageCase {
	c := &damageCase{cluster: newCluster(t, 3)}
	for _, m := range c.nodes {
		c.begin(m, false)
	}
	for i := range 6 {
		v := strings.Repeat(string(rune('a'+i)), batchBytes)
		c.want = append(c.want, stringOf(c.produce(orders, batch(v)), v))
	}
	for _, m := range c.nodes {
		c.until("every replica has every batch", func() bool { return c.ref(m).HighWatermark() == 6 })
	}
	return c
}

func (c *damageCase) begin(m *member, unclean bool) {
	m.begin(orders, func(e *partition.Env) {
		e.Node, e.Exchange, e.Founders, e.Unclean = m.id, m.exchange, []uint64{1, 2, 3}, unclean
		e.Config.MaxMessageBytes = 4 << 20
	})
}

func (c *damageCase) ref(m *member) partition.Ref {
	r, _ := m.replica(orders)
	return r
}

func (c *damageCase) log(m *member) *persistence.Log {
	return m.store.FindLog(partition.LogName(c.ref(m).TopicID(), orders.Index))
}

func (c *damageCase) corrupt(m *member, offset record.Offset) {
	c.t.Helper()
	if err := c.log(m).Corrupt(offset); err != nil {
		c.t.Fatal(err)
	}
}

// checkups stands in for the watchdogs of the running nodes, and returns the damage that they report.
func (c *damageCase) checkups() (damage []string) {
	stalled := c.stalled
	works := func(_ partition.ID, node uint64) bool { return node != stalled }
	for _, m := range c.nodes {
		if r, ok := m.replica(orders); ok && m.stop != nil {
			damage = append(damage, r.Check(partition.Checkup{Fit: works, Works: works}))
		}
	}
	return slices.DeleteFunc(damage, func(s string) bool { return s == "" })
}

// readsUpTo reports whether one read gets all batches below end: it stops before damage.
func readsUpTo(r partition.Ref, end record.Offset) bool {
	out, err := r.Read(0, end, 64<<20, nil)
	next, _ := logscan.Batches(out, 0, func(record.Batch) error { return nil })
	return err == nil && next == end
}

// healed waits until every replica reads and scrubs whole, and checks what it has.
func (c *damageCase) healed() {
	c.t.Helper()
	c.until("every replica is whole", func() bool {
		whole := len(c.checkups()) == 0
		for _, m := range c.nodes {
			read := readsUpTo(c.ref(m), 6)
			_, _, scrub := c.log(m).Scrub(0, 6, 64<<20)
			whole = whole && read && scrub == nil && c.ref(m).HighWatermark() >= 6
		}
		return whole
	})
	for _, m := range c.nodes {
		if got := values(c.t, c.ref(m)); !slices.Equal(got[:6], c.want) {
			c.t.Errorf("node %d has other records than were produced", m.id)
		}
	}
}

// followers are the nodes that do not lead.
func (c *damageCase) followers() (lead *member, others []*member) {
	lead, _ = c.leader(orders)
	return lead, slices.DeleteFunc(slices.Clone(c.nodes), func(m *member) bool { return m == lead })
}

func TestDamageOnEveryReplicaIsRepairedWhileEachBatchIsIntactSomewhere(t *testing.T) {
	tier.Slow(t)
	for _, bytes := range []int{100, 20 << 10} { // in Badger, and in a segment
		t.Run(fmt.Sprint(bytes, " bytes"), func(t *testing.T) {
			t.Parallel()
			c := newDamageCase(t, bytes)
			var logs []*persistence.Log
			for i, m := range c.nodes {
				c.corrupt(m, record.Offset(i))
				c.corrupt(m, record.Offset(i+1)%3) // each of the first three is intact on one replica only
				logs = append(logs, c.log(m))
			}
			c.healed()
			for i, m := range c.nodes {
				if c.log(m) != logs[i] {
					t.Errorf("node %d discarded its log for two damaged batches", m.id)
				}
			}
		})
	}
}

func TestALeaderThatMeetsDamageWhileItRefillsAFollowerGoesOn(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := newDamageCase(t, 20<<10)
	lead, others := c.followers()
	c.kill(others[0])
	if err := os.RemoveAll(others[0].dir); err != nil {
		t.Fatal(err)
	}
	c.corrupt(lead, 2)
	c.corrupt(others[1], 4)
	c.revive(others[0])
	c.begin(others[0], true)
	c.until("the follower is refilled", func() bool { return c.ref(others[0]).HighWatermark() == 6 })
	if status, err := lead.tree.Get(c.ref(lead).PID().Id); err != nil || status.Restarts > 0 {
		t.Errorf("the leader's actor restarted %d times (%s), %v", status.Restarts, status.Reason, err)
	}
	c.healed()
}

// A replica applies its newest entries again when it starts.
func TestReplicasThatCannotStartForDamageRepairEachOther(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := newDamageCase(t, 20<<10)
	for i, m := range c.nodes {
		c.corrupt(m, record.Offset(i))
	}
	for _, m := range c.nodes {
		if err := m.tree.Kill(c.ref(m).PID().Id, "test"); err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range c.nodes {
		c.until("the actor restarts", func() bool {
			status, _ := m.tree.Get(c.ref(m).PID().Id)
			return status.Restarts > 0
		})
	}
	if o := c.produce(orders, batch("more")); o != 6 {
		t.Errorf("the next record is at %d, want 6", o)
	}
	c.healed()
}

func TestReplicasThatLostTheirSegmentsAreCopiedAgainWithoutLosingTheLastGoodBatch(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newDamageCase(t, 20<<10)
	lead, others := c.followers()
	before := c.log(lead)
	for _, m := range others { // the leader, whose segment is truncated, has the only copy
		c.corrupt(m, 0)
	}
	paths, _ := filepath.Glob(filepath.Join(lead.dir, "segments", "*", "*.seg"))
	if err := os.Truncate(paths[0], 50<<10); err != nil {
		t.Fatal(err)
	}
	_, _, _ = before.Scrub(0, 6, 64<<20)
	c.until("the replica is copied again", func() bool { return len(c.checkups()) == 0 && c.log(lead) != before })
	c.healed()
}

func TestAReplicaIsNotDiscardedWhileTheQuorumNeedsIt(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newDamageCase(t, 1100<<10) // damage to such a batch calls for a new copy
	_, others := c.followers()
	c.stalled = others[1].id
	c.checkups()
	before := c.log(others[0])
	c.corrupt(others[0], 0)
	_, _, _ = before.Scrub(0, 6, 64<<20)
	c.until("the damage is reported", func() bool { return len(c.checkups()) > 0 })
	<-time.After(4 * time.Second) // two more requests for consent
	if c.log(others[0]) != before {
		t.Fatal("the replica was discarded while the other follower was stalled")
	}
	c.stalled = 0
	c.until("it is copied again", func() bool { return len(c.checkups()) == 0 && c.log(others[0]) != before })
}

func TestABatchTooLargeForBadgerIsRepaired(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := newDamageCase(t, 1100<<10)
	for i, m := range c.nodes {
		c.corrupt(m, record.Offset(i))
	}
	for _, m := range c.nodes {
		c.until("the batch is repaired", func() bool {
			_, _, err := c.log(m).Scrub(0, 6, 64<<20)
			return err == nil
		})
	}
}

func TestABatchThatIsDamagedEverywhereIsReportedAndCostsNothingElse(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := newDamageCase(t, 20<<10)
	var logs []*persistence.Log
	for _, m := range c.nodes {
		logs = append(logs, c.log(m))
		c.corrupt(m, 1)
	}
	_, lead := c.leader(orders)
	out, err := lead.Read(0, 6, 1<<20, nil)
	if _, rest, bad := record.Split(out); err != nil || bad != nil || len(rest) > 0 {
		t.Fatalf("read up to the damage: %d bytes, %v; want the first batch", len(out), err)
	}
	if _, err := lead.Read(1, 2, 1<<20, nil); !errors.As(err, new(*persistence.ErrDamaged)) || !kerr.IsRetriable(err) {
		t.Fatalf("read of the damaged batch: %v; want damage that clients retry", err)
	}
	c.until("every replica reports the damage", func() bool { return len(c.checkups()) == 3 })
	if got := c.checkups()[0]; !strings.Contains(got, "offsets 1 to 1") {
		t.Errorf("the report is %q; want it to name the offsets", got)
	}
	c.produce(orders, batch("more"))
	for i, m := range c.nodes {
		if _, err := c.log(m).ReadBatches(2, 6, 1<<20, nil); err != nil || c.log(m) != logs[i] {
			t.Errorf("node %d has discarded its log, or cannot read the intact batches: %v", m.id, err)
		}
	}
}
