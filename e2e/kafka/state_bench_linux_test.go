package kafka

import (
	endian "encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// BenchmarkState is the peak memory of a node that is limited to 128 MiB, after 300,000
// requests of which each asks for a new producer, group or transactional id.
func BenchmarkState(b *testing.B) {
	const requests, window = 300_000, 200
	produce := func(producer int64) kmsg.Request {
		frame, req := produceFrame(1, 1, 100), &kmsg.ProduceRequest{Version: 7}
		const header = 4 + 2 + 2 + 4 + 2 + len("bench")
		if err := req.ReadFrom(frame[header:]); err != nil {
			b.Fatal(err)
		}
		if batch := req.Topics[0].Partitions[0].Records; producer >= 0 {
			clear(batch[43:57]) // producer id, epoch and sequence
			endian.BigEndian.PutUint64(batch[43:], uint64(producer))
			endian.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
		}
		return req
	}
	for _, kind := range []struct {
		name    string
		request func(i int64) kmsg.Request
	}{
		{"no state", func(int64) kmsg.Request { return produce(-1) }},
		{"producers", produce},
		{"groups", func(i int64) kmsg.Request {
			topic := kmsg.OffsetCommitRequestTopic{Topic: "t", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)}
			return &kmsg.OffsetCommitRequest{Version: 7, Group: fmt.Sprint("group-", i), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
		}},
		{"transactional ids", func(i int64) kmsg.Request {
			return &kmsg.InitProducerIDRequest{Version: 1, TransactionalID: kmsg.StringPtr(fmt.Sprint("id-", i)), TransactionTimeoutMillis: 60_000}
		}},
	} {
		b.Run(kind.name, func(b *testing.B) {
			for b.Loop() {
				n := startBenchNode(b, "--memory-limit", "128MiB")
				c, first, accepted := connect(n), kind.request(0), 0
				for err := error(kerr.CoordinatorLoadInProgress); kerr.IsRetriable(err); err = c.outcome(first) {
					c.send(benchFrame(first))
				}
				for i := int64(0); i < requests; i += window {
					var frames []byte
					for k := range int64(window) {
						frames = append(frames, benchFrame(kind.request(1+i+k))...)
					}
					c.send(frames)
					for range window {
						if c.outcome(first) == nil {
							accepted++
						}
					}
				}
				var peakKiB float64
				n.Proc("status", "VmHWM:", &peakKiB)
				b.ReportMetric(peakKiB/1024, "peak-MiB")
				b.ReportMetric(float64(accepted), "accepted")
				b.ReportMetric(n.CPUSeconds(), "cpu-s")
			}
		})
	}
}

// outcome reads the response to a request like req, and returns its error.
func (c *benchConn) outcome(req kmsg.Request) error {
	var size uint32
	c.node.Must(endian.Read(c.in, endian.BigEndian, &size))
	body, resp := make([]byte, size), req.ResponseKind()
	_, err := io.ReadFull(c.in, body)
	c.node.Must(err)
	c.node.Must(resp.ReadFrom(body[4:]))
	switch r := resp.(type) {
	case *kmsg.ProduceResponse:
		return kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.OffsetCommitResponse:
		return kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
	}
	return kerr.ErrorForCode(resp.(*kmsg.InitProducerIDResponse).ErrorCode)
}
