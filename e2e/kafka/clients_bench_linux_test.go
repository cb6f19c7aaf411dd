package kafka

import (
	"bufio"
	endian "encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// These benchmarks report what clients cost the node's process. They send
// prepared frames, so the client takes little of the machine. Set SLUICE_BINARY to
// compare two builds.

const benchPartitions = 12

// startBenchNode runs a node, with interval fsync, that has the topic "t".
func startBenchNode(b *testing.B, flags ...string) *harness.BenchNode {
	cmd := harness.Command(nil, append([]string{"serve", "--data", b.TempDir(), "--kafka", "127.0.0.1:0", "--http", "127.0.0.1:0", "--ready-json", "--flush", "os"}, flags...)...)
	n := &harness.BenchNode{B: b}
	out, err := cmd.StdoutPipe()
	n.Must(err)
	n.Must(cmd.Start())
	b.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	var ready struct{ Kafka string }
	n.Must(json.NewDecoder(out).Decode(&ready))
	n.PID, n.Addr = cmd.Process.Pid, ready.Kafka
	if text, err := harness.Command(nil, "topic", "create", "t", "--partitions", fmt.Sprint(benchPartitions), "--bootstrap-server", n.Addr).CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, text)
	}
	return n
}

type benchConn struct {
	net.Conn
	node *harness.BenchNode
	in   *bufio.Reader
}

func connect(n *harness.BenchNode) *benchConn {
	c, err := net.Dial("tcp", n.Addr)
	n.Must(err)
	n.B.Cleanup(func() { _ = c.Close() })
	return &benchConn{c, n, bufio.NewReader(c)}
}

func (c *benchConn) send(frame []byte) {
	_, err := c.Write(frame)
	c.node.Must(err)
}

// receive discards a response and returns its size.
func (c *benchConn) receive() int {
	var size uint32
	c.node.Must(endian.Read(c.in, endian.BigEndian, &size))
	_, err := io.CopyN(io.Discard, c.in, int64(size))
	c.node.Must(err)
	return int(size)
}

// produce fails the benchmark unless the first partition takes its batch.
func (c *benchConn) produce(frame []byte) {
	c.send(frame)
	const codeAt = 4 + 4 + 4 + 3 + 4 + 4 // size, correlation, topics, "t", partitions, index
	head, err := c.in.Peek(codeAt + 2)
	c.node.Must(err)
	if code := endian.BigEndian.Uint16(head[codeAt:]); code != 0 {
		c.node.B.Fatalf("produce: error code %d", code)
	}
	c.receive()
}

func benchFrame(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, req, 1)
}

// produceFrame has a batch of so many records of size bytes for each partition.
func produceFrame(partitions int32, records, size int) []byte {
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: int32(records - 1), FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: int32(records),
	}
	for i := range records {
		r := kmsg.Record{OffsetDelta: int32(i), Value: make([]byte, size)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		batch.Records = r.AppendTo(batch.Records)
	}
	const beforeLength, beforeCRC = 12, 21 // bytes that they do not cover
	batch.Length = int32(len(batch.AppendTo(nil)) - beforeLength)
	batch.CRC = int32(crc32.Checksum(batch.AppendTo(nil)[beforeCRC:], crc32.MakeTable(crc32.Castagnoli)))
	topic := kmsg.ProduceRequestTopic{Topic: "t"}
	for p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch.AppendTo(nil)})
	}
	return benchFrame(&kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{topic}})
}

// fetchFrame opens a session if epoch is 0, and uses none if it is -1.
func fetchFrame(partitions int32, offset int64, epoch int32, wait time.Duration) []byte {
	topic := kmsg.FetchRequestTopic{Topic: "t"}
	for p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.FetchRequestTopicPartition{Partition: p, FetchOffset: offset, CurrentLeaderEpoch: -1, PartitionMaxBytes: 1 << 20})
	}
	return benchFrame(&kmsg.FetchRequest{
		Version: 11, ReplicaID: -1, MaxWaitMillis: int32(wait.Milliseconds()), MinBytes: 1, MaxBytes: 50 << 20, SessionEpoch: epoch,
		Topics: []kmsg.FetchRequestTopic{topic},
	})
}

// BenchmarkConnections is the node's resident memory with 2,000 connections, each of
// which has produced, has fetched and now waits in a long poll.
func BenchmarkConnections(b *testing.B) {
	const connections = 2000
	for b.Loop() {
		n := startBenchNode(b)
		b.ReportMetric(n.ResidentMiB(), "idle-MiB")
		produce := produceFrame(1, 1, 100)
		var all []*benchConn
		for i := range int64(connections) {
			c := connect(n)
			c.produce(produce)
			c.send(fetchFrame(1, i, -1, 0))
			c.receive()
			all = append(all, c)
		}
		for _, c := range all {
			c.send(fetchFrame(1, connections, 0, time.Minute))
		}
		time.Sleep(2 * time.Second) // nothing tells a client that its fetch is parked
		b.ReportMetric(n.ResidentMiB(), "MiB")
	}
}

// BenchmarkRequests is the node's CPU time for requests of one connection.
func BenchmarkRequests(b *testing.B) {
	measure := func(b *testing.B, n *harness.BenchNode, request func() (bytes int)) {
		total, before := 0, n.CPUSeconds()
		for b.Loop() {
			total += request()
		}
		used := n.CPUSeconds() - before
		b.ReportMetric(used*1e6/float64(b.N), "cpu-µs/op")
		b.ReportMetric(used*1e9/float64(total), "cpu-s/GB")
	}
	for _, shape := range []struct {
		name          string
		partitions    int32
		records, size int
	}{{"1x100B", 1, 1, 100}, {"12x16KB", benchPartitions, 16, 1000}, {"12x1MB", benchPartitions, 1000, 1000}} {
		produce := produceFrame(shape.partitions, shape.records, shape.size)
		b.Run("produce/"+shape.name, func(b *testing.B) {
			c := connect(startBenchNode(b))
			measure(b, c.node, func() int { c.produce(produce); return len(produce) })
		})
		b.Run("fetch/"+shape.name, func(b *testing.B) {
			c, fetch := connect(startBenchNode(b)), fetchFrame(shape.partitions, 0, -1, 0)
			c.produce(produce)
			measure(b, c.node, func() int { c.send(fetch); return c.receive() })
		})
	}
	b.Run("longpoll/1x100B", func(b *testing.B) {
		n := startBenchNode(b)
		writer, reader, produce, offset := connect(n), connect(n), produceFrame(1, 1, 100), int64(0)
		measure(b, n, func() int {
			reader.send(fetchFrame(1, offset, -1, time.Minute))
			writer.produce(produce)
			offset++
			return reader.receive()
		})
	})
}
