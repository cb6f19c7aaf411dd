package e2e

import (
	"bytes"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Values of these sizes, one to a batch, go into Badger and into a segment.
const (
	inlineValue = 2 << 10
	framedValue = 64 << 10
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
func (c *cluster) plainProducer(batchBytes int32) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(batchBytes), kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(client.Close)
	return client
}

// deployDrain deploys an agent that discards what it gets on the returned connection,
// through a channel of the given definition.
func (c *cluster) deployDrain(name, channel string) net.Conn {
	c.t.Helper()
	addr := freeAddr(c.t)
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
	file := filepath.Join(c.dir, name+".yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.nodes[1].do("deploy", file)
	var conn net.Conn
	until(c.t, "the source listens", func() bool {
		var err error
		conn, err = net.Dial("tcp", addr)
		return err == nil
	})
	c.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// valueOf is size bytes of text.
func valueOf(text string, size int) []byte {
	return []byte(strings.Repeat(text, size/len(text)+1)[:size])
}

// Every way in which records end, on leaders, on followers, and on a node that is
// down when they end. After that nobody writes.
func TestExpiredRecordsLeaveTheDisksOfAllReplicas(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	topics := map[string][]string{
		"retained":  {},
		"lazy":      {"flush", "os"},
		"trimmed":   {},
		"deleted":   {},
		"compacted": {"cleanup.policy", "compact", "delete.retention.ms", "0"},
		"kept":      {},
	}
	producer := c.plainProducer(1 << 20)
	produce := func(topic, key string, value []byte) {
		t.Helper()
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: value}).FirstErr(); err != nil {
			t.Fatalf("produce to %s: %v", topic, err)
		}
	}
	var texts []string
	for topic, configs := range topics {
		c.create(topic, 1, 3, configs...)
		text := "GONE-" + topic
		if topic == "kept" {
			text = "KEPT"
		} else {
			texts = append(texts, text)
		}
		for _, size := range []int{inlineValue, framedValue, inlineValue, framedValue, framedValue} {
			produce(topic, "KEY-"+topic, valueOf(text, size))
		}
	}
	produce("compacted", "KEY-compacted", nil)
	produce("compacted", "last", []byte("the last batch stays"))
	texts = append(texts, "KEY-compacted") // its tombstone goes too
	for _, m := range c.nodes[1:] {
		until(t, m.name()+" has every record", func() bool { return len(textsIn(m.data, texts)) == len(texts) })
	}

	c.nodes[3].kill()
	for _, topic := range []string{"trimmed", "retained"} {
		until(t, topic+" has a leader that runs", func() bool { return c.leader(topic, 0) != c.nodes[3] })
	}
	alter := func(topic string, configs ...string) {
		args := []string{"topic", "alter", topic}
		for _, config := range configs {
			args = append(args, "-c", config)
		}
		c.nodes[1].do(args...)
	}
	alter("retained", "retention.ms=1")
	alter("lazy", "retention.bytes=0")
	alter("compacted", "segment.ms=1")
	c.nodes[1].do("topic", "trim", "trimmed", "--before", "end", "--yes")
	c.nodes[1].do("topic", "delete", "deleted", "--yes")
	c.nodes[3].start()

	for name, channel := range map[string]string{"file": "{type: file}", "log": "{type: log, partitions: 1}"} {
		conn, text := c.deployDrain(name, channel), "GONE-channel-"+name
		texts = append(texts, text)
		line := append(valueOf(text, 1000), '\n')
		for _, lines := range []int{500, 1} {
			if _, err := conn.Write(bytes.Repeat(line, lines)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // the last line comes in a batch of its own
		}
	}

	deadline := time.Now().Add(10 * time.Minute) // the documented bound
	for _, m := range c.nodes[1:] {
		for left := texts; len(left) > 0; left = textsIn(m.data, texts) {
			if time.Now().After(deadline) {
				t.Fatalf("%s still has %v on its disk", m.name(), left)
			}
			time.Sleep(3 * time.Second)
		}
		if len(textsIn(m.data, []string{"KEPT"})) == 0 {
			t.Errorf("%s has lost the records that are live", m.name())
		}
		until(t, m.name()+" takes little space", func() bool { return diskUse(m.data) < 32<<20 })
	}
	for topic := range topics {
		if topic != "deleted" {
			produce(topic, "after", []byte("still writable"))
			c.awaitInSync(topic, 1, 3)
		}
	}
}
