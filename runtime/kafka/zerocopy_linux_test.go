package kafka

import (
	"bytes"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/kafka/internal/sendfile"
)

// zeroCopyBacklog fills two partitions with batches in segments and in Badger, and
// returns a fetch for all of it and the bytes of its large values.
func zeroCopyBacklog(w *whole) (*kmsg.FetchRequest, int64) {
	id := w.topic("orders", 2)
	req := fetchRequest("orders", id, 0, 0)
	req.MaxBytes = 50 << 20
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, fetchRequest("orders", id, 1, 0).Topics[0].Partitions...)
	for p := range int32(2) {
		for i, size := range []int{10, 300_000, 100_000, 100_000, 2000, 400_000, 10} {
			mustProduce(w, "orders", id, p, strings.Repeat(string(rune('a'+7*int(p)+i)), size))
		}
	}
	return req, 2 * 900_000
}

func zeroCopyFrame(t *testing.T, c *asker, version int16, req *kmsg.FetchRequest) []byte {
	t.Helper()
	c.write(version, req)
	frame, err := c.frame()
	if err != nil {
		t.Fatal(err)
	}
	return frame
}

// zeroCopyNarrow is a client that takes little before it reads.
func zeroCopyNarrow(t *testing.T, w *whole) *asker {
	c := w.client()
	if err := c.Conn.(*net.TCPConn).SetReadBuffer(128 << 10); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestZeroCopyResponsesEqualCopiedOnes(t *testing.T) {
	w := startWhole(t)
	req, large := zeroCopyBacklog(w)
	for i, version := range []int16{4, 7, 11, 12, 13, 18} {
		req.IsolationLevel = int8(i % 2)
		before := w.memory.Stats()
		want := zeroCopyFrame(t, piped(t, w.Server), version, req)
		copied := w.memory.Stats()
		if copied.ZeroCopyBytes != before.ZeroCopyBytes {
			t.Errorf("v%d: an in-process connection used sendfile", version)
		}
		if got := zeroCopyFrame(t, w.client(), version, req); !bytes.Equal(got, want) {
			t.Errorf("v%d: the responses differ", version)
		}
		after := w.memory.Stats()
		if after.ZeroCopyBytes-copied.ZeroCopyBytes < large || after.FetchedBytes-copied.FetchedBytes != copied.FetchedBytes-before.FetchedBytes {
			t.Errorf("v%d: before %+v, after %+v", version, copied, after)
		}
	}
}

func TestOnlyCopiedBatchesCountAgainstAFetchsShareOfMemory(t *testing.T) {
	const partitions, size = 8, 90_000
	w := startWhole(t, func(o *Options) { o.Memory = newMemory(16 << 20) }) // a share is 288 KiB
	id := w.topic("orders", partitions)
	req := fetchRequest("orders", id, 0, 0)
	req.MaxBytes, req.Topics[0].Partitions = 50<<20, nil
	for p := range int32(partitions) {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, fetchRequest("orders", id, p, 0).Topics[0].Partitions...)
		mustProduce(w, "orders", id, p, strings.Repeat("x", size))
	}
	if got := len(zeroCopyFrame(t, piped(t, w.Server), 12, req)) / size; got != 3 {
		t.Errorf("a copied response has %d batches, want 3", got)
	}
	if got := len(zeroCopyFrame(t, w.client(), 12, req)) / size; got != partitions {
		t.Errorf("a zero-copy response has %d batches, want all %d", got, partitions)
	}
	for p := range int32(partitions) {
		mustProduce(w, "orders", id, p, strings.Repeat("x", 10_000))
	}
	if got := len(zeroCopyFrame(t, w.client(), 12, req)); got >= partitions*(size+10_000) {
		t.Errorf("the response has all %d bytes, although each small batch takes a buffer of 128 KiB", got)
	}
}

func TestZeroCopyQueuesALargeResponseForARemoteClient(t *testing.T) {
	w := startWhole(t, func(o *Options) {
		o.Memory = newMemory(512 << 20)
		o.Memory.allRemote = true
	})
	req, large := zeroCopyBacklog(w)
	want := zeroCopyFrame(t, piped(t, w.Server), 12, req)
	c := zeroCopyNarrow(t, w)
	c.write(12, req)
	if !within(func() bool { return w.memory.zeroCopyBytes.Load() > large/2 }) {
		t.Errorf("before the client reads: %+v", w.memory.Stats())
	}
	if got, err := c.frame(); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the response differs: %v", err)
	}
}

func TestZeroCopyResponseIsReadAgainWhenItsFileChanges(t *testing.T) {
	tier.Medium(t)
	w := startWhole(t)
	req, _ := zeroCopyBacklog(w)
	want := zeroCopyFrame(t, piped(t, w.Server), 12, req)
	segments, err := filepath.Glob(filepath.Join(filepath.Dir(t.TempDir()), "*", "segments", "*", "*.seg"))
	if err != nil || len(segments) < 2 {
		t.Fatal(segments, err)
	}
	for _, first := range []int{1, 150_000, 600_000} {
		c, got, before := zeroCopyNarrow(t, w), make([]byte, lengthSize+len(want)), w.memory.Stats()
		c.write(12, req)
		if _, err := io.ReadFull(c.Conn, got[:first]); err != nil {
			t.Fatal(err)
		}
		for _, path := range segments {
			if err := os.Chtimes(path, time.Time{}, time.Unix(int64(first), 0)); err != nil {
				t.Fatal(err)
			}
		}
		if !within(func() bool { return w.memory.spills.Load() > before.Spills }) || w.memory.zeroCopyBytes.Load() == before.ZeroCopyBytes {
			t.Fatalf("after %d bytes: %+v", first, w.memory.Stats())
		}
		if _, err := io.ReadFull(c.Conn, got[first:]); err != nil || !bytes.Equal(got[lengthSize:], want) {
			t.Errorf("spilled after %d bytes, the response differs: %v", first, err)
		}
	}
}

func TestZeroCopyStalledConsumerKeepsNoDeletedFile(t *testing.T) {
	tier.Long(t)
	w := startWhole(t)
	req, _ := zeroCopyBacklog(w)
	want := zeroCopyFrame(t, piped(t, w.Server), 12, req)
	spills, c := w.memory.spills.Load(), zeroCopyNarrow(t, w)
	c.write(12, req)
	if !within(func() bool { return w.memory.zeroCopyBytes.Load() > 0 }) {
		t.Fatal("nothing went by sendfile")
	}
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.TopicNames, remove.TimeoutMillis = []string{"orders"}, 10_000
	ask[*kmsg.DeleteTopicsResponse](w, 5, remove)
	root := filepath.Dir(t.TempDir())
	topicFiles := func() (n int) {
		fds, _ := filepath.Glob("/proc/self/fd/*")
		for _, fd := range fds {
			if path, _ := os.Readlink(fd); strings.HasPrefix(path, root) && strings.Contains(path, ".seg") {
				n++
			}
		}
		return n
	}
	if !within(func() bool { return w.memory.spills.Load() > spills && topicFiles() == 0 }) || !allReleased(w.Server) {
		t.Fatalf("%d segments are open: %+v", topicFiles(), w.memory.Stats())
	}
	got, _ := io.ReadAll(c.Conn) // until the server gives up
	if len(got) <= lengthSize || len(got) > len(want) || !bytes.HasPrefix(want, got[lengthSize:]) {
		t.Errorf("the client got %d bytes that do not begin its response of %d", len(got), len(want))
	}
}

func TestZeroCopySocketsCountUntilTheirQueueIsEmpty(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	limiter := sendfile.NewLimiter(1)
	connect := func() (net.Conn, *sendfile.Socket) {
		c := dial(t, listener.Addr().String()).Conn
		return c, limiter.Wrap(c)
	}
	stalled, first := connect()
	_, second := connect()
	if !first.Acquire() {
		t.Fatal("the first socket is refused")
	}
	if err := first.Control(func(fd uintptr) {
		for b, err := make([]byte, 1<<20), error(nil); err == nil; {
			_, err = sendfile.Write(fd, b)
		}
	}); err != nil {
		t.Fatal(err)
	}
	if first.Release(); second.Acquire() {
		t.Error("a second socket is admitted while the first has bytes queued")
	}
	if err := stalled.Close(); err != nil || !within(second.Acquire) {
		t.Errorf("a closed socket keeps its place: %v", err)
	}
}
