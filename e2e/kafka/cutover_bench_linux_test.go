package kafka

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

const (
	pauseTopic      = "bulk"
	pausePartitions = 6
	recordsPerMB    = 1000
)

// TestCutOverPauses measures, and asserts no speed. A producer and a group move from Kafka to a sluice
// node, write SLUICE_CUTOVER_MB of 1 kB records there at SLUICE_CUTOVER_RATE MB/s, and move back.
func TestCutOverPauses(t *testing.T) {
	megabytes, _ := strconv.ParseInt(os.Getenv("SLUICE_CUTOVER_MB"), 10, 64)
	rate, _ := strconv.ParseInt(cmp.Or(os.Getenv("SLUICE_CUTOVER_RATE"), "25"), 10, 64)
	if megabytes <= 0 || rate <= 0 {
		t.Skip("skipped: a benchmark; SLUICE_CUTOVER_MB=1000 runs it")
	}
	t.Setenv("_JAVA_OPTIONS", "-XX:TieredStopAtLevel=4 -Xmx1g")
	t.Run("copy-back", func(t *testing.T) { measurePauses(t, megabytes, rate, "--copy-back") })
	t.Run("plain", func(t *testing.T) { measurePauses(t, megabytes, rate, "") })
}

func measurePauses(t *testing.T, megabytes, rate int64, option string) {
	old, here := siteAt(t, peers.Start(t, "kafka").Values["plaintext"]), newSite(t)
	old.create(pauseTopic, pausePartitions)
	here.sluice(0, "was created", "link create old --topics "+pauseTopic+" --from "+old.addr)
	app := &movingApp{t: t, recordsPerSecond: rate * recordsPerMB}
	app.start(old)
	app.write(min(megabytes, 10*rate), func() {}) // to warm up

	app.move("promote", here, func() { here.sluice(0, "now writable", "link promote old --timeout 10m "+option) })
	began, endHere, endThere := time.Now(), recordsIn(here, pauseTopic), recordsIn(old, pauseTopic)
	var lags []float64
	app.write(megabytes, func() {
		copied := recordsIn(old, pauseTopic)
		lags = append(lags, float64(recordsIn(here, pauseTopic)-copied)/recordsPerMB)
	})
	rateSince := func(s *site, end int64) float64 {
		return float64(recordsIn(s, pauseTopic)-end) / recordsPerMB / time.Since(began).Seconds()
	}
	t.Logf("since the promotion: %d MB at %.1f MB/s", megabytes, rateSince(here, endHere))
	if option != "" {
		slices.Sort(lags)
		t.Logf("copy back: %.1f MB/s; lag: median %.1f MB, largest %.1f MB", rateSince(old, endThere), lags[len(lags)/2], lags[len(lags)-1])
	}

	app.move("rollback", old, func() {
		began, endThere = time.Now(), recordsIn(old, pauseTopic)
		here.sluice(0, "", "link rollback old --timeout 30m")
		t.Logf("the rollback copied %d MB, at %.1f MB/s over the whole command", (recordsIn(old, pauseTopic)-endThere)/recordsPerMB, rateSince(old, endThere))
	})
	app.stop()
	wantAllNumbers(old, app.sent)
}

// movingApp is a producer of numbered records and a group that reads them, in one cluster at a time.
type movingApp struct {
	t                *testing.T
	recordsPerSecond int64
	stop             func()
	acknowledged     atomic.Int64
	received         atomic.Int64
	acks, reads      timeSpan // in the current cluster
	// These belong to the running clients.
	sent int64
	read numberCheck
}

// timeSpan has the first and the last time of something, in Unix nanoseconds.
type timeSpan struct{ first, last atomic.Int64 }

func (s *timeSpan) mark() {
	now := time.Now().UnixNano()
	s.last.Store(now)
	s.first.CompareAndSwap(0, now)
}

// start returns when both clients work.
func (a *movingApp) start(s *site) {
	a.acks.first.Store(0)
	a.reads.first.Store(0)
	producer := s.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10), kgo.ProducerLinger(5*time.Millisecond),
		kgo.MaxBufferedRecords(5*recordsPerMB))
	consumer := s.client(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics(pauseTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.AutoCommitInterval(time.Second))
	producing, stopProducer := context.WithCancel(a.t.Context())
	consuming, stopConsumer := context.WithCancel(a.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer stopConsumer() // it reads on while the producer flushes
		a.produce(producing, producer)
	})
	running.Go(func() { a.consume(consuming, consumer) })
	a.stop = func() {
		stopProducer()
		running.Wait()
	}
	a.t.Cleanup(a.stop)
	harness.Until(a.t, "the clients work", func() bool { return a.acks.first.Load() > 0 && a.reads.first.Load() > 0 })
}

func (a *movingApp) produce(ctx context.Context, producer *kgo.Client) {
	value := make([]byte, 992)
	_, _ = rand.Read(value)
	count := func(_ *kgo.Record, err error) {
		if err == nil {
			a.acknowledged.Add(1)
			a.acks.mark()
		}
	}
	for began, first := time.Now(), a.sent; ctx.Err() == nil; a.sent++ {
		time.Sleep(time.Until(began.Add(time.Duration(a.sent-first) * time.Second / time.Duration(a.recordsPerSecond))))
		key := binary.BigEndian.AppendUint64(nil, uint64(a.sent/pausePartitions))
		producer.Produce(a.t.Context(), &kgo.Record{Topic: pauseTopic, Partition: int32(a.sent % pausePartitions), Key: key, Value: value}, count)
	}
	if err := producer.Flush(a.t.Context()); err != nil || a.acknowledged.Load() != a.sent {
		a.t.Errorf("%d of %d records were acknowledged (%v)", a.acknowledged.Load(), a.sent, err)
	}
}

func (a *movingApp) consume(ctx context.Context, consumer *kgo.Client) {
	defer consumer.Close()
	for ctx.Err() == nil {
		if count := a.read.add(a.t, "the group", consumer.PollFetches(ctx)); count > 0 {
			a.received.Add(count)
			a.reads.mark()
		}
	}
	if err := consumer.CommitUncommittedOffsets(a.t.Context()); err != nil {
		a.t.Errorf("the group's last commit: %v", err)
	}
}

// write waits for that much more to be written and read, so that a group that has stalled does not
// count as paused. It calls sample meanwhile.
func (a *movingApp) write(megabytes int64, sample func()) {
	for want := a.acknowledged.Load() + megabytes*recordsPerMB; ; time.Sleep(200 * time.Millisecond) {
		sample()
		if a.received.Load() >= want {
			return
		}
		if time.Since(time.Unix(0, a.reads.last.Load())) > harness.StillMax {
			a.t.Fatal("the group gets no records")
		}
	}
}

// move stops the clients, runs command, and starts them in the other cluster.
func (a *movingApp) move(name string, to *site, command func()) {
	a.stop()
	lastAck, lastRead, began := a.acks.last.Load(), a.reads.last.Load(), time.Now()
	command()
	took := time.Since(began)
	a.start(to)
	a.t.Logf("%s: the producer paused for %.1f s and the group for %.1f s; the command took %.1f s", name,
		time.Duration(a.acks.first.Load()-lastAck).Seconds(), time.Duration(a.reads.first.Load()-lastRead).Seconds(), took.Seconds())
}

// numberCheck has the number that is due next in each partition.
type numberCheck [pausePartitions]uint64

func (c *numberCheck) add(t *testing.T, reader string, fetches kgo.Fetches) int64 {
	fetches.EachRecord(func(r *kgo.Record) {
		number := binary.BigEndian.Uint64(r.Key)
		if number != c[r.Partition] {
			t.Errorf("%s got record %d of partition %d, want %d", reader, number, r.Partition, c[r.Partition])
		}
		c[r.Partition] = number + 1
	})
	return int64(fetches.NumRecords())
}

func wantAllNumbers(kafka *site, sent int64) {
	t := kafka.t
	if has := recordsIn(kafka, pauseTopic); has != sent {
		t.Fatalf("Kafka has %d records, want %d", has, sent)
	}
	var check numberCheck
	consumer := kafka.client(kgo.ConsumeTopics(pauseTopic))
	for read := int64(0); read < sent && !t.Failed(); {
		fetches := consumer.PollFetches(t.Context())
		harness.Must(t, fetches.Err())
		read += check.add(t, "a reader of Kafka", fetches)
	}
	if !t.Failed() {
		t.Logf("Kafka has all %d records, once and in order", sent)
	}
}
