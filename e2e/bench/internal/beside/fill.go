package beside

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/load/loadgen"
)

const (
	tinyBatchBytes = 80
	fillWindow     = 8000    // batches in flight
	fillStep       = 500_000 // batches between two progress lines
	fillVersion    = 8       // of Produce: the last without tagged fields
)

// tinyBatch encodes a batch of one record, which has tinyBatchBytes with a value of 12.
func tinyBatch(value []byte, now int64) []byte {
	r := kmsg.Record{Length: int32(6 + len(value)), Value: value}
	batch := kmsg.RecordBatch{
		Length: tinyBatchBytes - 12, PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: r.AppendTo(nil),
	}
	b := batch.AppendTo(make([]byte, 0, tinyBatchBytes))
	binary.BigEndian.PutUint32(b[17:], checksum.Of(b[21:]))
	return b
}

// fill appends tiny batches to the topic of a single node, in pipelined requests with one for each
// partition. It returns once that many are acknowledged. With overrun it keeps the pipeline full to
// the end, and leaves the server with more in flight.
func (c *client) fill(ctx context.Context, batches int, overrun bool) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.Brokers[0])
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // nothing more is wanted from it
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	value := loadgen.RandomValues(12)
	var frame []byte
	for sent, acked := 0, 0; acked < batches; {
		if sent-acked >= fillWindow || sent == batches && !overrun {
			n, err := readAcks(conn)
			if err != nil {
				return fmt.Errorf("fill, after %d batches: %w", acked, err)
			}
			acked += n
			continue
		}
		topic, now := kmsg.ProduceRequestTopic{Topic: c.topic}, time.Now().UnixMilli()
		for p := 0; p < c.Partitions && (sent < batches || overrun); p++ {
			topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(p), Records: tinyBatch(value(sent), now)})
			sent++
		}
		request := kmsg.ProduceRequest{Version: fillVersion, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{topic}}
		frame = new(kmsg.RequestFormatter).AppendRequest(frame[:0], &request, 0)
		if _, err := conn.Write(frame); err != nil {
			return err
		}
	}
	return nil
}

// readAcks reads one Produce response, and counts its batches.
func readAcks(r io.Reader) (int, error) {
	var header struct{ Size, Correlation int32 }
	if err := binary.Read(r, binary.BigEndian, &header); err != nil {
		return 0, err
	}
	body := make([]byte, max(header.Size-4, 0))
	_, err := io.ReadFull(r, body)
	response := kmsg.ProduceResponse{Version: fillVersion}
	if err := errors.Join(err, response.ReadFrom(body)); err != nil {
		return 0, err
	}
	n := 0
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return 0, err
			}
			n++
		}
	}
	return n, nil
}
