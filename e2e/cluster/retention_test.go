package cluster

import (
	"bytes"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// diskUse is the space that the files below dir take.
func diskUse(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		var st syscall.Stat_t
		if err == nil && syscall.Lstat(path, &st) == nil { // files come and go
			bytes += st.Blocks * 512
		}
		return nil
	})
	return bytes
}

// textsIn returns those of texts that a file below dir contains.
func textsIn(dir string, texts []string) (found []string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path) // files come and go
		for _, text := range texts {
			if !slices.Contains(found, text) && bytes.Contains(content, []byte(text)) {
				found = append(found, text)
			}
		}
		return nil
	})
	return found
}

// plainProducer sends batches of at most batchBytes, uncompressed.
func plainProducer(c *harness.Cluster, batchBytes int32) *kgo.Client {
	c.T.Helper()
	return harness.NewClient(c.T, kgo.SeedBrokers(c.Seeds()...), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(batchBytes), kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
}

// deployNullAgent deploys an agent that discards what it gets on the returned connection,
// through a channel of the given definition.
func deployNullAgent(c *harness.Cluster, name, channel string) net.Conn {
	c.T.Helper()
	addr := harness.FreeAddr(c.T)
	host, port, _ := net.SplitHostPort(addr)
	text := fmt.Sprintf(`version: 1
name: %[1]s
agents:
  %[1]s:
    placement: any
    sources:
      in: {type: netcat, channels: [events], bind: %s, port: %s, ack-every-event: false, max-line-length: 4096}
    channels:
      events: %s
    sinks:
      out: {type: "null", channel: events}
`, name, host, port, channel)
	file := filepath.Join(c.Dir, name+".yaml")
	harness.WriteFile(c.T, file, text)
	c.Nodes[1].Do("deploy", file)
	var conn net.Conn
	harness.Until(c.T, "the source listens", func() bool {
		var err error
		conn, err = net.Dial("tcp", addr)
		return err == nil
	})
	c.T.Cleanup(func() { _ = conn.Close() })
	return conn
}

// Every way in which records end, on leaders, on followers, and on a node that is
// down when they end. After that nobody writes.
func TestExpiredRecordsLeaveTheDisksOfAllReplicas(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	topics := map[string][]string{
		"retained":  {},
		"lazy":      {"flush", "os"},
		"trimmed":   {},
		"deleted":   {},
		"compacted": {"cleanup.policy", "compact", "delete.retention.ms", "0"},
		"kept":      {},
	}
	producer := plainProducer(c, 1<<20)
	produce := func(topic, key string, value []byte) {
		t.Helper()
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: value}).FirstErr(); err != nil {
			t.Fatalf("produce to %s: %v", topic, err)
		}
	}
	var texts []string
	for topic, configs := range topics {
		c.Create(topic, 1, 3, configs...)
		text := "GONE-" + topic
		if topic == "kept" {
			text = "KEPT"
		} else {
			texts = append(texts, text)
		}
		for _, size := range []int{harness.InlineValue, harness.FramedValue, harness.InlineValue, harness.FramedValue, harness.FramedValue} {
			produce(topic, "KEY-"+topic, harness.ValueOf(text, size))
		}
	}
	produce("compacted", "KEY-compacted", nil)
	produce("compacted", "last", []byte("the last batch stays"))
	texts = append(texts, "KEY-compacted") // its tombstone goes too
	for _, m := range c.Nodes[1:] {
		harness.Until(t, m.Name()+" has every record", func() bool { return len(textsIn(m.Data, texts)) == len(texts) })
	}

	c.Nodes[3].Kill()
	for _, topic := range []string{"trimmed", "retained"} {
		harness.Until(t, topic+" has a leader that runs", func() bool { return c.Leader(topic, 0) != c.Nodes[3] })
	}
	alter := func(topic string, configs ...string) {
		args := []string{"topic", "alter", topic}
		for _, config := range configs {
			args = append(args, "-c", config)
		}
		c.Nodes[1].Do(args...)
	}
	alter("retained", "retention.ms=1")
	alter("lazy", "retention.bytes=0")
	alter("compacted", "segment.ms=1")
	c.Nodes[1].Do("topic", "trim", "trimmed", "--before", "end", "--yes")
	c.Nodes[1].Do("topic", "delete", "deleted", "--yes")
	c.Nodes[3].Start()

	for name, channel := range map[string]string{"file": "{type: file}", "log": "{type: log, partitions: 1}"} {
		conn, text := deployNullAgent(c, name, channel), "GONE-channel-"+name
		texts = append(texts, text)
		line := append(harness.ValueOf(text, 1000), '\n')
		for _, lines := range []int{500, 1} {
			if _, err := conn.Write(bytes.Repeat(line, lines)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // the last line comes in a batch of its own
		}
	}

	deadline := time.Now().Add(10 * time.Minute) // the documented bound
	for _, m := range c.Nodes[1:] {
		for left := texts; len(left) > 0; left = textsIn(m.Data, texts) {
			if time.Now().After(deadline) {
				t.Fatalf("%s still has %v on its disk", m.Name(), left)
			}
			time.Sleep(3 * time.Second)
		}
		if len(textsIn(m.Data, []string{"KEPT"})) == 0 {
			t.Errorf("%s has lost the records that are live", m.Name())
		}
		harness.Until(t, m.Name()+" takes little space", func() bool { return diskUse(m.Data) < 32<<20 })
	}
	for topic := range topics {
		if topic != "deleted" {
			produce(topic, "after", []byte("still writable"))
			c.AwaitInSync(topic, 1, 3)
		}
	}
}
