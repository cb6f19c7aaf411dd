package site

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// state is what an idle cluster has.
type state struct {
	items
	logs logs
}

// items is what sluice cluster inventory has said by some time.
type items struct {
	at      time.Time
	lineage lineage.Lineage
	fence   lineage.Fence
	digests map[string]string // by kind, a space and name
}

type logID struct {
	topic     string
	partition int32
}

// logs has the committed records of all partitions, without those that compaction may remove.
type logs map[logID]partitionLog

type partitionLog struct {
	start   int64
	entries []entry
}

// entry is a record. An empty value in a compacted topic is a tombstone.
type entry struct {
	offset     int64
	key, value string
}

func (e entry) String() string { return fmt.Sprintf("%.80q=%.40q at %d", e.key, e.value, e.offset) }

func entryOf(r *kgo.Record) entry { return entry{r.Offset, string(r.Key), string(r.Value)} }

// bindOffset goes by the topic's name, which is what a consumer remembers with an offset.
func (s *site) bindOffset(r *kgo.Record) {
	id := recordID{partition: fmt.Sprint(r.Topic, "/", r.Partition), offset: r.Offset}
	s.check("an offset", s.ids.bind(id, crc32.Update(crc32.ChecksumIEEE(r.Key), crc32.IEEETable, r.Value)))
}

func (s *site) readInventory(c *cluster) (got items) {
	s.must("read the inventory", eventually(s.ctx, func(ctx context.Context) error {
		api := c.anyNode().api
		tokens, tokensErr := api.JoinTokens(ctx)
		answer, err := api.Inventory(ctx)
		got = items{at: time.Now(), lineage: answer.Lineage, fence: answer.Fence, digests: map[string]string{}}
		lasting := map[string]bool{}
		for _, token := range tokens {
			lasting[token.ID] = token.Expires.IsZero()
		}
		for _, item := range answer.Items {
			if item.Kind != "fleet-token" || lasting[item.Name] {
				got.digests[item.Kind+" "+item.Name] = item.Digest
			}
		}
		return errors.Join(tokensErr, err)
	}))
	return got
}

// observe reads all topics but those of agents and coordinators, whose effects are checked instead.
func (s *site) observe(c *cluster) state {
	got := state{items: s.readInventory(c), logs: logs{}}
	for _, name := range got.topologies() {
		s.bindVersions(c, name)
	}
	s.must("read all topics", eventually(s.ctx, func(ctx context.Context) error {
		list, err := describe(ctx, c)
		starts, startErr := c.Admin().ListStartOffsets(ctx)
		ends, endErr := c.Admin().ListEndOffsets(ctx)
		if err := errors.Join(err, startErr, starts.Error(), endErr, ends.Error()); err != nil {
			return err
		}
		for _, p := range list {
			if role := inventory.RoleOf(p.Topic); role != inventory.Records && role != inventory.Schemas {
				continue
			}
			got.logs[logID{p.Topic, p.Partition}], err = s.readLog(ctx, p, starts[p.Topic][p.Partition].Offset, ends[p.Topic][p.Partition].Offset)
			if err != nil {
				return err
			}
		}
		return nil
	}))
	return got
}

func (s *site) readLog(ctx context.Context, p partition, start, end int64) (partitionLog, error) {
	log := partitionLog{start: start}
	if start == end {
		return log, nil
	}
	read, err := p.read(ctx, p.Leader, readCommitted, start)
	if err == nil && read.end < end {
		err = fmt.Errorf("a transaction hangs: %v is stable up to %d of %d", p, read.end, end)
	}
	table := tableOf(read.records)
	delete(table, `{"keytype":"NOOP","magic":0}`) // each new writer of the registry replaces it
	for _, r := range read.records {
		if p.Topic != "scratch" { // it is recreated
			s.bindOffset(r)
		}
		if !isCompacted(p.Topic) || table[string(r.Key)] == r {
			log.entries = append(log.entries, entryOf(r))
		}
	}
	return log, err
}

func (i items) topologies() (names []string) {
	for item := range i.digests {
		if name, ok := strings.CutPrefix(item, "topology "); ok {
			names = append(names, name)
		}
	}
	return names
}

// succeeds checks that a cluster is the current one, and descends from the original.
func (i items) succeeds(original items) error {
	if i.fence.Set() || i.lineage.Compare(original.lineage) != lineage.Descendant {
		return fmt.Errorf("the lineage is %v after %v, and the fence %+v", i.lineage, original.lineage, i.fence)
	}
	return nil
}

// of returns the records of a topic.
func (l logs) of(topic string) (entries []entry) {
	for id, log := range l {
		if id.topic == topic {
			entries = append(entries, log.entries...)
		}
	}
	return entries
}

// checkInvoices fails if the application's offsets have ever been ahead of its results.
func (s state) checkInvoices() error {
	billed := map[string]bool{}
	for _, invoice := range s.logs.of("invoices") {
		billed[invoice.key] = true
	}
	for _, sale := range s.logs.of("sales") {
		if !billed[sale.value] {
			return fmt.Errorf("%v has none", sale)
		}
	}
	return nil
}

// checkSaved wants each acknowledged write in its topic, or in the one to which a failback has saved it.
func (s state) checkSaved(writes []*write) error {
	have := map[content]bool{}
	for id, log := range s.logs {
		topic, _, _ := strings.Cut(id.topic, ".cut-")
		for _, e := range log.entries {
			have[content{topic, e.key, e.value}] = true
		}
	}
	for _, w := range writes {
		if !w.acked.IsZero() && !isCompacted(w.topic) && !have[w.content()] {
			return fmt.Errorf("%s lacks %v", w.topic, w.entry)
		}
	}
	return nil
}

// checkOutputs waits until the lakes and the relay's files have the known records.
func (d *disasters) checkOutputs() {
	d.checkLake(d.shop.lake)
	if d.fleet != nil {
		d.checkLake(d.fleet.lake)
	}
	if d.typed != nil {
		d.must("the schemas, and their lake", eventually(d.ctx, d.typed.verify))
	}
	d.must("the Iceberg tables", d.warehouse.verifyAfterLoss(d.ctx, d.shop.everSent))
	if d.index != nil {
		d.must("the index by key", d.index.verify(d.ctx))
	}
	d.must("the relay delivers each event", eventually(d.ctx, func(context.Context) error {
		delivered := map[string]int{}
		for _, number := range (&relay{site: d.site}).delivered() {
			delivered[fmt.Sprint(number)]++
		}
		return lacks(delivered, d.known.logs.of("events"))
	}))
}

// checkLake wants each record of the topic once. It may also have, once, what the topic has lost.
func (d *disasters) checkLake(l *lake) {
	what, records := "each record is in the lake of "+l.topic+" once", d.known.logs.of(l.topic)
	var rows map[string]int
	d.must(what, eventually(d.ctx, func(context.Context) error {
		rows = map[string]int{}
		for _, line := range l.lines(l.files()...) {
			rows[strings.TrimSpace(line)]++
		}
		return lacks(rows, records)
	}))
	inTopic := map[string]int{}
	for _, e := range records {
		inTopic[e.value]++
	}
	for row, count := range rows {
		if count > max(1, inTopic[row]) || inTopic[row] == 0 && !d.shop.everSent[row] {
			d.must(what, fmt.Errorf("%q is there %d times, and in the topic %d times", row, count, inTopic[row]))
		}
	}
}

func lacks(counts map[string]int, want []entry) error {
	for _, e := range want {
		if counts[e.value] == 0 {
			return fmt.Errorf("%v is missing", e)
		}
	}
	return nil
}
