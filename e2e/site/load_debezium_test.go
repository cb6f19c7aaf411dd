package site

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/icebergtest"
)

const (
	changesTopic         = "customers"
	changesPartitionsMax = 4
	customersMax         = 12
	// unchanged is what Debezium sends for a long value that an update has left alone.
	unchanged = "__debezium_unavailable_value"
)

// customers is a PostgreSQL table with a long column, whose changes Debezium sends to a topic that grows.
// One writer uses it, and the checks only after that has stopped.
type customers struct {
	site     *site
	rnd      *rand.Rand
	producer *kgo.Client
	notes    map[int]string // the long value, by primary key
	lsn      int            // also the next new primary key
	// partitions is the operator's alone.
	partitions int
}

func startCustomers(s *site) *customers {
	c := &customers{site: s, rnd: s.fork(), notes: map[int]string{}, partitions: int(topics[changesTopic].partitions)}
	c.producer = s.cluster.connect(s.readers.ctx, kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
	c.write()
	s.writers.every(writePause, func(int) { c.write() })
	return c
}

func (c *customers) write() {
	c.lsn++
	c.site.check("produce Debezium's events", produce(c.site.ctx, c.producer, c.nextChange()...))
}

// nextChange changes a row, and returns the events for that.
func (c *customers) nextChange() []*kgo.Record {
	fresh := fmt.Sprint("notes of ", c.lsn)
	if len(c.notes) < customersMax {
		c.notes[c.lsn] = fresh
		return []*kgo.Record{c.event("c", c.lsn, fresh)}
	}
	id := pick(c.rnd, slices.Sorted(maps.Keys(c.notes))...)
	switch pick(c.rnd, "short column", "short column", "long column", "primary key", "primary key", "delete") {
	case "short column":
		return []*kgo.Record{c.event("u", id, unchanged)}
	case "long column":
		c.notes[id] = fresh
		return []*kgo.Record{c.event("u", id, fresh)}
	case "primary key":
		c.notes[c.lsn] = c.notes[id]
		events := append(c.remove(id), c.event("c", c.lsn, unchanged))
		events[0].Headers = []kgo.RecordHeader{{Key: "__debezium.newkey", Value: customerKey(c.lsn)}}
		events[2].Headers = []kgo.RecordHeader{{Key: "__debezium.oldkey", Value: customerKey(id)}}
		return events
	}
	return c.remove(id)
}

// remove returns a deletion and its tombstone.
func (c *customers) remove(id int) []*kgo.Record {
	delete(c.notes, id)
	return []*kgo.Record{c.event("d", id, ""), {Topic: changesTopic, Key: customerKey(id)}}
}

func customerKey(id int) []byte { return fmt.Appendf(nil, `{"id":%d}`, id) }

func (c *customers) event(op string, id int, notes string) *kgo.Record {
	before, after := "null", fmt.Sprintf(`{"id":%d,"notes":%q}`, id, notes)
	if op == "d" {
		before, after = after, before
	}
	const envelope = `{"before":%s,"after":%s,"source":{"connector":"postgresql","ts_ms":%[3]d,"lsn":%[3]d},"op":%q}`
	return &kgo.Record{Topic: changesTopic, Key: customerKey(id), Value: fmt.Appendf(nil, envelope, before, after, c.lsn, op)}
}

// grow moves keys to other partitions, so that the sink may read a row's changes out of order.
func (c *customers) grow(*rand.Rand) error {
	c.partitions = min(c.partitions+1, changesPartitionsMax)
	return eventually(c.site.ctx, func(ctx context.Context) error {
		answers, err := c.site.cluster.Admin().UpdatePartitions(ctx, c.partitions, changesTopic)
		if errors.Is(answers.Error(), kerr.InvalidPartitions) { // it has that many
			return nil
		}
		return errors.Join(err, answers.Error())
	})
}

// compare wants the database's rows, each with its current long value.
func (c *customers) compare() error {
	rows, err := icebergtest.Rows(c.site.t, c.site.path("iceberg", changesTopic))
	var got, want []string
	for _, row := range rows {
		got = append(got, row["id"]+": "+row["notes"])
	}
	for id, notes := range c.notes {
		want = append(want, fmt.Sprint(id, ": ", notes))
	}
	slices.Sort(got)
	slices.Sort(want)
	return errors.Join(err, sameSequence("rows of the table "+changesTopic, got, want))
}
