package site

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/icebergtest"
)

const icebergTopology = `version: 1
agents:
  iceberg:
    channels:
      in: {type: topic, topic: "^(clicks|accounts|customers)$"}
    sinks:
      tables: {type: iceberg, channel: in, warehouse: "file://%s", commitInterval: 1500ms, maxSnapshots: %d}
`

const accountKeys = 30

// These limits do not grow with a run, which makes hundreds of commits.
const snapshotsMax = 40

var usageMax = icebergtest.Usage{Live: 40, Versions: 30, Unused: 40}

// garbageAge is when a file that no snapshot needs should be gone, unless it has been live for long.
const garbageAge = 75 * time.Second

// icebergTopics are those of a table of appends and one of upserts, whose records hold a number, and Debezium's.
var icebergTopics = []string{"clicks", "accounts", changesTopic}

// warehouse has an Iceberg table for each of icebergTopics.
type warehouse struct {
	site        *site
	customers   *customers
	deployments atomic.Int64
}

func startWarehouse(s *site) workload {
	w := &warehouse{site: s, customers: startCustomers(s)}
	s.warehouse = w
	for _, topic := range icebergTopics {
		s.cluster.must("acl", "allow", "agent-iceberg", "read", "describe-configs", "--topic", topic)
	}
	s.cluster.must("acl", "allow", "agent-iceberg", "read", "--group", "*")
	begin := func() { s.must("deploy the Iceberg tables", w.deploy(nil)) }
	load := workload{
		name:    "Iceberg tables",
		probes:  []*probe{w.probe()},
		changes: []change{{"deploy the Iceberg tables", w.deploy}, {"grow Debezium's topic", w.customers.grow}},
		verify:  w.verify,
	}
	if s.layout.upgraded { // the last release has no such sink
		load.upgrade = begin
	} else {
		begin()
	}
	producer := s.cluster.connect(s.readers.ctx)
	write := func(number int) {
		key := number % accountKeys
		account := accountOf(fmt.Sprint("account ", key), key, number)
		if number%7 == 6 {
			account.Value = nil
		}
		s.check("produce for the Iceberg tables", produce(s.ctx, producer, clickOf(number), account))
	}
	write(0)
	s.writers.every(writePause, func(round int) { write(round + 1) })
	return load
}

// recordsPerType is the span of driftOf in the Iceberg tables.
const recordsPerType = 30

func numberInJSON(number int) string {
	field, text, isWord := driftOf(number, recordsPerType)
	if isWord {
		text = strconv.Quote(text)
	}
	return fmt.Sprintf(`{"number":%d,%q:%s}`, number, field, text)
}

func clickOf(number int) *kgo.Record {
	return &kgo.Record{Topic: "clicks", Partition: int32(number % partitions), Value: []byte(numberInJSON(number))}
}

func accountOf(key string, partition, number int) *kgo.Record {
	return &kgo.Record{Topic: "accounts", Partition: int32(partition % partitions), Key: []byte(key), Value: []byte(numberInJSON(number))}
}

// deploy restarts the sink. Snapshots then expire by their number, or by their age, in turn.
func (w *warehouse) deploy(*rand.Rand) error {
	snapshots := []int{5, 100}[w.deployments.Add(1)%2]
	return deploy(w.site, "iceberg", fmt.Sprintf(icebergTopology, w.site.path("iceberg"), snapshots))
}

func (w *warehouse) probe() *probe {
	clicks := func() (rows int64) {
		if table, err := icebergtest.Load(w.site.path("iceberg", "clicks")); err == nil {
			_, _ = fmt.Sscan(table.Head().Summary["total-records"], &rows) // an empty table has none
		}
		return rows
	}
	return &probe{name: "commits to an Iceberg table", try: func(ctx context.Context) error {
		if w.deployments.Load() == 0 {
			return nil
		}
		return reaches(ctx, "rows", clicks()+1, clicks)
	}}
}

func (w *warehouse) verify(ctx context.Context) error {
	return w.verifyAfterLoss(ctx, nil)
}

// verifyAfterLoss wants each click once, and the last record of each account. The tables may
// also have, once, the values in sent that the topics have lost.
func (w *warehouse) verifyAfterLoss(ctx context.Context, sent map[string]bool) (err error) {
	for _, topic := range icebergTopics {
		err = errors.Join(err, eventually(ctx, func(ctx context.Context) error { return w.compare(ctx, topic, sent) }))
		err = errors.Join(err, eventually(ctx, func(context.Context) error { return w.checkUsage(topic) }))
	}
	return err
}

func (w *warehouse) compare(ctx context.Context, topic string, sent map[string]bool) error {
	if topic == changesTopic {
		return w.customers.compare()
	}
	records, err := readTopic(ctx, w.site.active, topic)
	rows, rowsErr := icebergtest.Rows(w.site.t, w.site.path("iceberg", topic))
	if err = errors.Join(err, rowsErr); err != nil {
		return err
	}
	// A click is known by its value, and an account by its key. A deleted one has no value.
	want, got := map[string]string{}, map[string]string{}
	identity := func(key, value string) string { return map[string]string{"clicks": value, "accounts": key}[topic] }
	for _, r := range records {
		want[identity(string(r.Key), string(r.Value))] = string(r.Value)
	}
	for _, row := range rows {
		number, _ := strconv.Atoi(row["number"]) // or else the row is not what the topic has
		if field, text, _ := driftOf(number, recordsPerType); row[field] != text {
			return fmt.Errorf("table %s has %v, want %s in %s", topic, row, text, field)
		}
		value := numberInJSON(number)
		id := identity(row["_key"], value)
		if got[id] != "" {
			return fmt.Errorf("table %s has %s twice: %s and %v", topic, id, got[id], row)
		}
		got[id] = value
		if _, inTopic := want[id]; !inTopic && !sent[value] {
			return fmt.Errorf("table %s has %v, which its topic never had", topic, row)
		}
	}
	for id, value := range want {
		if got[id] != value {
			return fmt.Errorf("table %s has %q for %s, want %q", topic, got[id], id, value)
		}
	}
	return nil
}

func (w *warehouse) checkUsage(topic string) error {
	table, err := icebergtest.Load(w.site.path("iceberg", topic))
	if err != nil {
		return err
	}
	u, err := table.Usage(time.Now().Add(-garbageAge))
	if err != nil {
		return err
	}
	if len(table.Snapshots) > snapshotsMax || u.Live > usageMax.Live || u.Versions > usageMax.Versions || u.Unused > usageMax.Unused {
		return fmt.Errorf("table %s has %d snapshots and the files %+v, want at most %d and %+v", topic, len(table.Snapshots), u, snapshotsMax, usageMax)
	}
	w.site.note("  table %s has %d snapshots and the files %+v", topic, len(table.Snapshots), u)
	return nil
}

// describe lists the rows. An idle site still rewrites files and expires snapshots.
func (w *warehouse) describe() (list []string) {
	for _, topic := range icebergTopics {
		w.site.must("read the table "+topic, eventually(w.site.ctx, func(context.Context) error {
			rows, err := icebergtest.Rows(w.site.t, w.site.path("iceberg", topic))
			for _, row := range rows {
				list = append(list, fmt.Sprint(topic, row))
			}
			return err
		}))
	}
	return list
}
