package site

import (
	"context"
	"crypto/rand"
	"errors"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// bulkBytes is enough for a follower to write past the page cache.
	bulkBytes = 70 << 10
	bulkPause = 4 * time.Second
	// bulkReadPause outlasts period.UnreadLog.
	bulkReadPause = 25 * time.Second
)

// startBulk writes large records, whose replicas are read only now and then.
func startBulk(s *site) workload {
	producer := s.cluster.connect(s.readers.ctx)
	var written []uint32 // checksums; only for the writer, until it is stopped
	s.writers.every(bulkPause, func(int) {
		value := make([]byte, bulkBytes)
		_, _ = rand.Read(value) // never fails
		s.check("produce a large record", produce(s.ctx, producer, &kgo.Record{Topic: "bulk", Value: value}))
		written = append(written, crc32.ChecksumIEEE(value))
	})
	s.writers.every(bulkReadPause, func(int) {
		ctx, cancel := context.WithTimeout(s.writers.ctx, requestMax)
		defer cancel()
		list, _ := describe(ctx, s.cluster, "bulk") // a fault may be in the way
		for _, p := range list {
			if err := (&replicaAudit{s}).compare(ctx, p, false); errors.Is(err, errDiverged) {
				s.check("every replica serves the same", err)
			}
		}
	})
	return workload{name: "large records", verify: func(ctx context.Context) error {
		records, err := readTopic(ctx, s.cluster, "bulk")
		var read []uint32
		for _, r := range records {
			read = append(read, crc32.ChecksumIEEE(r.Value))
		}
		return errors.Join(err, sameSequence("checksums", read, written))
	}}
}
