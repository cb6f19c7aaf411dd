package partition_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/storetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestADeletedKeyDoesNotReturnWithAReplica(t *testing.T) {
	tier.Medium(t)
	for name, test := range map[string]struct {
		flush               string
		oldCopy, oldRelease bool
	}{
		"it was away":                      {},
		"with interval fsync":              {flush: "os"},
		"from an old copy of its disk":     {oldCopy: true},
		"an earlier release has compacted": {oldRelease: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := parseConfig(t, map[string]string{
				"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "0", "flush": test.flush,
			})
			table := func(e *partition.Env) {
				e.Config, e.TendEvery, e.Founders = config, tick, []uint64{1, 2, 3}
			}
			c := newCluster(t, 3)
			others, late := c.nodes[:2], c.nodes[2]
			c.start(orders, c.nodes, table)
			c.awaitRecords(c.nodes, stringOf(c.produce(orders, old("deleted", "value")), "value"))
			backup := t.TempDir()
			if test.oldCopy {
				if err := storetest.Copy(late.dir, backup); err != nil {
					t.Fatal(err)
				}
			} else {
				c.kill(late)
				for _, m := range others {
					m.exchange.Down(late.id)
				}
			}

			tombstone := record.Builder{At: time.Now().Add(-time.Hour).UnixMilli()}
			tombstone.Add([]byte("deleted"), nil)
			c.produce(orders, tombstone.Batch())
			last := stringOf(c.produce(orders, by(old("kept", "last"), 7, 0, 0)), "last")
			c.awaitRecords(others, last)

			for _, m := range c.nodes {
				c.kill(m)
			}
			if test.oldCopy {
				late.dir = backup
			}
			for _, m := range c.nodes {
				c.revive(m)
				if test.oldRelease {
					m.forgetCleaned(config.Flush)
				}
			}
			c.start(orders, c.nodes, table)
			c.awaitRecords(c.nodes, last)
		})
	}
}

func TestAnExpiredProducerGoesOnAfterBatchesThatAreGone(t *testing.T) {
	r, nextPass := compacted(t, newNode(t, t.TempDir()), orders, map[string]string{"producer.id.expiration.ms": "600000"})
	mustProduce(t, r, by(old("a", "1"), 7, 0, 0)) // as a copy gets it: long after its timestamp
	mustProduce(t, r, old("b", "2"))
	mustProduce(t, r, old("b", "3"))
	mustProduce(t, r, old("c", "4"))
	awaitValues(t, r, nextPass, "0 1", "2 3", "3 4")
	mustProduce(t, r, by(old("d", "5"), 7, 0, 5))
}

func TestARefilledReplicaTakesAnExpiredProducerAfterARestart(t *testing.T) {
	tier.Medium(t)
	config := parseConfig(t, map[string]string{"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
	compactsEvery := func(pause time.Duration) func(*partition.Env) {
		return func(e *partition.Env) {
			e.Config, e.TendEvery, e.Founders = config, pause, []uint64{1, 2, 3}
			e.ProducerExpiry = 10 * time.Minute
		}
	}
	c := newCluster(t, 3)
	others, late := c.nodes[:2], c.nodes[2]
	c.start(orders, others, compactsEvery(tick))
	c.start(orders, c.nodes[2:], compactsEvery(time.Hour))
	c.leader(orders)
	c.kill(late)
	for _, m := range others {
		m.exchange.Down(late.id)
	}
	c.produce(orders, by(old("a", "1"), 7, 0, 0))
	c.produce(orders, old("b", "2"))
	c.produce(orders, old("b", "3"))
	c.produce(orders, old("c", "4"))
	kept := []string{"0 1", "2 3", "3 4"}
	c.awaitRecords(others, kept...)

	c.revive(late)
	for _, m := range others {
		m.exchange.Up(late.id)
	}
	c.start(orders, c.nodes[2:], compactsEvery(time.Hour))
	c.awaitRecords(c.nodes, kept...)
	c.kill(late)
	c.revive(late)
	c.start(orders, c.nodes[2:], compactsEvery(time.Hour))
	var r partition.Ref
	c.until("the refilled replica leads", func() bool {
		var lead *member
		if lead, r = c.leader(orders); lead != late {
			r.Transfer(late.id, func(error) {})
		}
		return lead == late
	})
	mustProduce(t, r, by(old("d", "5"), 7, 0, 5))
}

// awaitRecords waits until each of the replicas serves exactly these.
func (c *cluster) awaitRecords(on []*member, want ...string) {
	c.t.Helper()
	for _, m := range on {
		r, _ := m.replica(orders)
		c.until("the replica has only "+want[0], func() bool {
			_, lead := c.leader(orders)
			return r.Serves() && r.HighWatermark() == lead.HighWatermark() && slices.Equal(values(c.t, r), want)
		})
	}
}

// forgetCleaned deletes the key that earlier releases do not write.
func (m *member) forgetCleaned(flush persistence.Policy) {
	var topic [16]byte
	copy(topic[:], orders.Topic)
	log, err := m.store.OpenLog(partition.LogName(topic, orders.Index), persistence.LogOptions{Flush: flush, Raft: true})
	if err == nil {
		err = m.store.Do(&persistence.Write{Deletes: [][]byte{log.StateKey(persistence.KeySnapshot, 'e')}})
	}
	if err != nil {
		m.t.Fatal(err)
	}
}
