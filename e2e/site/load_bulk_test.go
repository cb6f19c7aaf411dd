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
	// Every burstEvery large records, so many batches of Java's default size follow that they
	// change their way through the store.
	burstEvery, burstBatches, javaBatchBytes = 8, 32, 16 << 10
)

// startBulk writes large records and bursts of default batches, whose replicas are read only now and then.
func startBulk(s *site) workload {
	producer := s.cluster.connect(s.readers.ctx)
	likeJava := s.cluster.connect(s.readers.ctx, kgo.ProducerBatchMaxBytes(javaBatchBytes))
	var written []uint32 // checksums; only for the writer, until it is stopped
	next := func(count, size int) (records []*kgo.Record) {
		for range count {
			value := make([]byte, size)
			_, _ = rand.Read(value) // never fails
			records, written = append(records, &kgo.Record{Topic: "bulk", Value: value}), append(written, crc32.ChecksumIEEE(value))
		}
		return records
	}
	s.writers.every(bulkPause, func(turn int) {
		s.check("produce a large record", produce(s.ctx, producer, next(1, bulkBytes)...))
		if turn%burstEvery == 0 {
			s.check("produce default batches", produce(s.ctx, likeJava, next(burstBatches, javaBatchBytes-1000)...))
		}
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
