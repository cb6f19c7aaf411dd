package kafka

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

const movedPartitions = 2

// appInput writes an application's input on either side of a link, and checks what became of it.
// A line has one word that recurs, which tests state, and one of its own, which shows a loss or a repeat.
type appInput struct {
	t     *testing.T
	mu    sync.Mutex
	lines []string // only appended to
}

func (in *appInput) sent() []string {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.lines
}

func (in *appInput) next(topic string) (records []*kgo.Record) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for i := range int32(4 * movedPartitions) {
		line := fmt.Sprintf("word%d line%d", len(in.lines)%7, len(in.lines))
		in.lines = append(in.lines, line)
		records = append(records, &kgo.Record{Topic: topic, Partition: i % movedPartitions, Value: []byte(line)})
	}
	return records
}

// feed writes without transactions, through any fault, until stop is called.
func (in *appInput) feed(s securedSite, topic string) (stop func()) {
	producer := s.client(kgo.ProducerLinger(50 * time.Millisecond))
	write := func() {
		if err := producer.ProduceSync(in.t.Context(), in.next(topic)...).FirstErr(); err != nil && in.t.Context().Err() == nil {
			in.t.Errorf("write to %s: %v", topic, err)
		}
	}
	ctx, cancel := context.WithCancel(in.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			time.Sleep(500 * time.Millisecond)
			write()
		}
	})
	in.t.Cleanup(func() { producer.Close(); running.Wait() })
	return func() { cancel(); running.Wait() }
}

// transact aborts a transaction and commits three, after which offsets differ on the way back.
func (in *appInput) transact(s securedSite, topic string) {
	producer := s.client(kgo.TransactionalID("input-"+topic), kgo.TransactionTimeout(moveWait))
	s.transact(producer, kgo.TryAbort, topic, "aborted")
	for range 3 {
		harness.Must(in.t, producer.BeginTransaction())
		harness.Must(in.t, producer.ProduceSync(in.t.Context(), in.next(topic)...).FirstErr())
		harness.Must(in.t, producer.EndTransaction(in.t.Context(), kgo.TryCommit))
	}
}

func (in *appInput) words() map[string]int {
	counts := map[string]int{}
	for word := range strings.FieldsSeq(strings.Join(in.sent(), " ")) {
		counts[word]++
	}
	return counts
}

// wantCounted reads topic from its start until it covers the lines sent so far. Each word's counts
// must be 1, 2, 3 and so on, up to the number of times that it was sent.
func (in *appInput) wantCounted(s securedSite, topic string, app process) {
	in.t.Helper()
	consumer := s.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer consumer.Close()
	want, counted := in.words(), map[string]int{}
	eventually(in.t, fmt.Sprint(len(in.sent()), " lines are counted"), func() error {
		in.wantRunning(app)
		ctx, cancel := context.WithTimeout(in.t.Context(), time.Second)
		defer cancel()
		records := consumer.PollFetches(ctx).Records()
		sent := in.words()
		for _, r := range records {
			word := string(r.Key)
			counted[word]++
			if string(r.Value) != strconv.Itoa(counted[word]) || counted[word] > sent[word] {
				in.t.Fatalf("%s was sent %d times; its result number %d, at offset %d, is %s", word, sent[word], counted[word], r.Offset, r.Value)
			}
		}
		for word, count := range want {
			if counted[word] < count {
				return fmt.Errorf("%s is counted %d times of %d", word, counted[word], count)
			}
		}
		return nil
	})
}

// wantAccepted waits until Worker.java has done the lines sent so far. It must never receive one
// that it has accepted, or that was aborted.
func (in *appInput) wantAccepted(journal string, app process) {
	in.t.Helper()
	want := in.sent()
	eventually(in.t, fmt.Sprint(len(want), " jobs are done"), func() error {
		in.wantRunning(app)
		last := map[string]string{}
		for _, line := range harness.LinesOfFiles(in.t, journal) {
			event, job, _ := strings.Cut(strings.TrimSpace(line), " ")
			if last[job] == "accepted" || job == "aborted" {
				in.t.Fatalf("the job %q was %s; its last event was %q", job, event, last[job])
			}
			last[job] = event
		}
		for _, job := range want {
			if last[job] != "accepted" && last[job] != "unconfirmed" {
				return fmt.Errorf("the last event of the job %q is %q", job, last[job])
			}
		}
		return nil
	})
}

func (in *appInput) wantRunning(app process) {
	if app.endsWithin(time.Millisecond) {
		in.t.Fatalf("the application has ended: %v", app.ProcessState)
	}
}
