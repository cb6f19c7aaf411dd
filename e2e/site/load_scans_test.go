package site

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

const (
	// scanPartitions gives each node of the largest cluster about a replica for each disk.
	scanPartitions = nodesMax
	// scanText is in each record, for the check of encryption.
	scanText = "confidential scan "
)

// scans writes records that go straight into segments, so that a young site has bytes on its data
// disks too. Only the test's goroutine uses it.
type scans struct {
	site    *site
	rounds  int
	written [scanPartitions][]entry
}

// startScans is called once all nodes have their data disks.
func startScans(s *site) workload {
	s.must("create scans", createTopic(s.ctx, s.cluster, "scans", scanPartitions, forever))
	s.scans = &scans{site: s}
	s.scans.write()
	checkDisks(s.cluster)
	return workload{name: "scans", verify: s.scans.verify}
}

// write sends a record to each partition of the active cluster, and returns them.
func (w *scans) write() (records []*kgo.Record) {
	ctx, disconnect := w.site.deadline()
	defer disconnect()
	w.rounds++
	for p := range int32(scanPartitions) {
		value := harness.ValueOf(fmt.Sprintf("%s%d/%d;", scanText, w.rounds, p), harness.FramedValue)
		records = append(records, &kgo.Record{Topic: "scans", Partition: p, Value: value})
	}
	producer := w.site.active.connect(ctx, kgo.ProducerBatchCompression(kgo.NoCompression()))
	w.site.must("produce scans", produce(ctx, producer, records...))
	for _, r := range records {
		w.written[r.Partition] = append(w.written[r.Partition], entryOf(r))
	}
	return records
}

func (w *scans) verify(ctx context.Context) error {
	records, err := readTopic(ctx, w.site.cluster, "scans")
	var read [scanPartitions][]entry
	for _, r := range records {
		read[r.Partition] = append(read[r.Partition], entryOf(r))
	}
	for p := range read {
		err = errors.Join(err, sameSequence(fmt.Sprint("scans/", p), read[p], w.written[p]))
	}
	return err
}
