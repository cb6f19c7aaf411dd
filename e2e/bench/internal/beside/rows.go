package beside

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// durability says which server syncs before it acknowledges.
type durability int

const (
	sluiceSyncs durability = iota // default against default
	neitherSyncs
	bothSync
)

func (d durability) String() string {
	return [...]string{"only sluice fsyncs", "neither fsyncs", "both fsync"}[d]
}

// row is one comparison.
type row struct {
	name, work string
	peer       string // the divisor of the ratios
	flags      string // more for sluice serve
	nodes      int
	durability durability
	tls        bool
	secured    bool // TLS and SCRAM
	shaped     bool // the nodes are in a network of their own
	aged       bool // the topic is filled with tiny batches first; the row runs only if it is named
	load       workload
}

func (r row) title() string {
	if r.isAgent() || r.load.Mode == modeEveryday {
		return r.work
	}
	if r.load.Mode == modeReady {
		return r.work + ", from an empty directory"
	}
	return r.work + "; " + r.durability.String()
}

// rows are in the order that restarts the fewest servers.
func (s settings) rows() []row {
	bulk := s.bulk(s.mb, s.limit)
	ready := workload{Mode: modeReady, Partitions: 1, Fresh: true}
	steady := s.steady(s.latency)
	tool := workload{Mode: modeTool, Partitions: partitions, Size: recordSize, Records: s.mb * 500}
	small, d, e1, lz4, cold, many := bulk, bulk, bulk, bulk, bulk, bulk
	small.Size = 100
	d.Idle, e1.Idle = s.idle, s.idle
	lz4.Compressed = true
	cold.Mode, cold.Rate, cold.MB = modeCold, s.rate, s.mb/8+1
	many.Partitions, many.KeepTopic = 1000, true
	keyed := smallBatches(many)
	keyed.Quiet = s.quiet
	one := workload{Mode: modeBulk, Partitions: partitions, Size: recordSize, MB: s.mb, Batch: s.batch, Producers: 1, Span: s.limit, Fresh: true, Sticky: true}
	three := one
	three.Partitions, three.Size, three.Batch = 10, 64000, 65536
	rows := []row{
		{name: "r1", work: "one node", nodes: 1, load: ready},
		{name: "r3", work: "three nodes", nodes: 3, load: ready},
		{name: "a", work: "1 KiB records", nodes: 1, durability: neitherSyncs, load: bulk},
		{name: "b", work: "100 B records", nodes: 1, durability: neitherSyncs, load: small},
		{name: "p", work: "kafka-producer-perf-test", nodes: 1, durability: neitherSyncs, load: tool},
		{name: "f1", work: "fixed rate", nodes: 1, durability: neitherSyncs, load: steady},
		{name: "c", work: "1 KiB records", nodes: 1, durability: bothSync, load: bulk},
		{name: "d", work: "1 KiB records", nodes: 1, load: d},
		{name: "f2", work: "fixed rate", nodes: 1, durability: bothSync, load: steady},
		{name: "f3", work: "fixed rate", nodes: 1, load: steady},
		{name: "lz4", work: "log text in lz4 batches", nodes: 1, load: lz4},
		{name: "cold", work: "cold read beside a producer", nodes: 1, load: cold},
		{name: "many", work: "1,000 partitions", nodes: 1, load: many},
		{name: "small", work: "2 kB batches, 1,000 partitions", nodes: 1, load: keyed},
		{name: "aged", work: "2 kB batches, aged store", nodes: 1, aged: true, load: keyed},
		{name: "tls", work: "TLS 1.3", nodes: 1, durability: neitherSyncs, tls: true, load: bulk},
		{name: "e1", work: "three replicas", nodes: 3, load: e1},
		{name: "f4", work: "three replicas, fixed rate", nodes: 3, load: steady},
		{name: "e2", work: "three replicas", nodes: 3, durability: neitherSyncs, load: bulk},
		{name: "small3", work: "2 kB batches, three replicas", nodes: 3, load: keyed},
		{name: "e3", work: "three replicas over shaped links", nodes: 3, shaped: true, load: bulk},

		{name: "kfake1", peer: kfakeName, work: "kfake on disk", nodes: 1, durability: bothSync, load: one},
		{name: "kfake2", peer: kfakeName, work: "kfake in memory, sluice without zero-copy fetch", flags: "--zero-copy-fetch=false", nodes: 1, durability: neitherSyncs, load: one},
		{name: "js1", peer: jetStreamName, work: "JetStream", nodes: 1, durability: neitherSyncs, load: one},
		{name: "js2", peer: jetStreamName, work: "JetStream, three replicas", nodes: 3, durability: bothSync, load: three},
		{name: "js3", peer: jetStreamName, work: "JetStream, three replicas, sluice through its NATS servers", flags: "--cluster-direct=off", nodes: 3, durability: bothSync, load: three},

		{name: "agent-a", peer: flumeName, work: "TAILDIR, memory channel"},
		{name: "agent-b", peer: flumeName, work: "TAILDIR, file channel"},
		{name: "agent-c", peer: flumeName, work: "syslog over TCP, memory channel"},
		{name: "agent-d", peer: flumeName, work: "HTTP, memory channel"},
		{name: "agent-e", peer: flumeName, work: "TAILDIR, regex filter and two headers"},
		{name: "agent-f", peer: flumeName, work: "TAILDIR, JSON interceptor"},
		{name: "agent-g", peer: flumeName, work: "TAILDIR, HTTP sink"},
		{name: "agent-h", peer: otelName, work: "TAILDIR, nginx lines parsed"},
	}
	rows = append(s.everydayRows(), rows...)
	for i := range rows {
		rows[i].peer = cmp.Or(rows[i].peer, kafkaName)
	}
	return rows
}

// everydayRows are the loads of ordinary applications. Only sluice fsyncs.
func (s settings) everydayRows() []row {
	const javaBatch = 16384
	javaWarm := 3 * s.everyday / 2 // for the client's JIT compiler
	rows := []row{
		{name: "java", work: "Java's default producers and consumer", load: workload{Application: "java", Groups: 1, Warm: javaWarm}},
		{name: "defaults", work: "16 KiB batches, one reader", load: workload{Application: "stream", Batch: javaBatch}},
		{name: "larger", work: "20 kB batches, one reader", load: workload{Application: "stream", Batch: 20000}},
		{name: "neighbour", work: "a quiet topic beside 16 KiB batches", load: workload{Application: "neighbour", Batch: javaBatch}},
		{name: "blocking", work: "32 senders that wait for each record", load: workload{Application: "blocking", Producers: 32}},
		{name: "single", work: "one sender that waits for each record", load: workload{Application: "blocking", Producers: 1, Partitions: 1}},
		{name: "services", work: "200 quiet senders to four readers", load: workload{Application: "services", Producers: 200, Partitions: 100}},
		{name: "replay", work: "replaying one-record batches", load: workload{Application: "replay", Records: s.mb * 50}},
		{name: "commits", work: "offset commits of 16 groups", load: workload{Application: "commits", Groups: 16}},
		{name: "transactions", work: "transactions of eight producers", load: workload{Application: "transactions", Producers: 8}},
		{name: "exporter", work: "end offsets of 1,000 partitions", load: workload{Application: "exporter", Partitions: 1000, KeepTopic: true}},
		{
			name: "production", work: "three replicas, TLS, SCRAM, lz4, two groups", nodes: 3, secured: true,
			load: workload{Application: "java", Groups: 2, Compressed: true, Warm: 2 * javaWarm},
		},
	}
	for i := range rows {
		r, w := &rows[i], &rows[i].load
		r.nodes = cmp.Or(r.nodes, 1)
		w.Mode, w.Size, w.Span = modeEveryday, recordSize, s.everyday
		w.Warm = cmp.Or(w.Warm, 3*s.everyday/8)
		w.Partitions, w.Producers = cmp.Or(w.Partitions, partitions), cmp.Or(w.Producers, s.producers)
	}
	return rows
}

const (
	partitions = 12
	recordSize = 1024
)

func (s settings) bulk(mb int, limit time.Duration) workload {
	return workload{Mode: modeBulk, Partitions: partitions, Size: recordSize, MB: mb, Batch: s.batch, Producers: s.producers, Span: limit}
}

// smallBatches is w from many producers, with two records in a batch.
func smallBatches(w workload) workload {
	w.Batch, w.Producers = 2200, 16
	return w
}

func (s settings) steady(span time.Duration) workload {
	return workload{Mode: modeRate, Partitions: partitions, Size: recordSize, Rate: s.rate, Span: span}
}

// warmUp is one pass of a server's warm-up. It has small batches too: large ones
// make too few requests for their path to be compiled.
func (s settings) warmUp() []workload {
	small, large := s.bulk(s.mb/40+1, 2*time.Second), s.bulk(s.mb/20+1, 2*time.Second)
	small.Size, small.Batch = 100, 16384
	return []workload{small, large, s.steady(3 * time.Second)}
}

// selectRows keeps the rows that are asked for by name, by name without the number, by peer, or as "everyday".
func selectRows(all []row, asked []string) ([]row, error) {
	named := func(r row, name string) bool {
		if r.aged || slices.ContainsFunc(all, func(other row) bool { return other.name == name }) {
			return name == r.name
		}
		return name == strings.TrimRight(r.name, "1234") || strings.EqualFold(name, r.peer) || name == "everyday" && r.load.Mode == modeEveryday
	}
	for _, name := range asked {
		if !slices.ContainsFunc(all, func(r row) bool { return named(r, name) }) {
			return nil, fmt.Errorf("no row %q; -help lists them, and flags come before rows", name)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(r row) bool {
		return !slices.ContainsFunc(asked, func(name string) bool { return named(r, name) })
	}), nil
}
