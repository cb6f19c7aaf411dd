package sink_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

// refusing are the settings of a sink to which every record of a lake is a dead letter.
var refusing = []string{"serializer", "parquet", "serializer.schema", `{"type":"record","name":"R","fields":[{"name":"id","type":"long"}]}`}

// deadLetters produces records, and returns them as the letters of a node that is gone.
func (l *lake) deadLetters(records int, settings ...string) (letters []deadletter.Letter) {
	l.produce(records)
	n := l.start(slices.Concat(refusing, settings)...)
	l.until("the letters are committed", func() bool { return n.Counters.DeadLetters.Load() == int64(records) })
	l.halt(n)
	text, err := os.ReadFile(n.queue)
	if err != nil {
		l.t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		letters = append(letters, deadletter.Decode(line))
	}
	slices.SortFunc(letters, func(a, b deadletter.Letter) int { return bytes.Compare(a.Body, b.Body) })
	return letters
}

// redrive tries until the sink answers.
func (l *lake) redrive(n lakeNode, letters ...deadletter.Letter) (statuses []deadletter.Status) {
	l.until("the sink answers", func() bool {
		ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
		defer cancel()
		outcomes, err := n.Redrive(ctx, letters)
		for _, o := range outcomes {
			statuses = append(statuses, o.Status)
		}
		return err == nil
	})
	return statuses
}

func (l *lake) wantRedrive(n lakeNode, want string, letters ...deadletter.Letter) {
	l.t.Helper()
	if got := fmt.Sprint(l.redrive(n, letters...)); got != want {
		l.t.Errorf("the outcomes are %s, want %s", got, want)
	}
}

// ofFailedRun is a letter for record i, given that of record 0. i is even.
func ofFailedRun(first deadletter.Letter, i int) deadletter.Letter {
	first.Record = fmt.Sprint(strings.TrimSuffix(first.Record, "0"), i/2)
	first.Body = fmt.Appendf(nil, "%06d", i)
	return first
}

func TestALetterLandsOnceInItsFolder(t *testing.T) {
	tier.Slow(t)
	l := newLake(t)
	letters := l.deadLetters(4)
	trim := kadm.Offsets{}
	trim.AddOffset("orders", 0, 2, -1)
	if _, err := kadm.NewClient(l.client).DeleteRecords(t.Context(), trim); err != nil {
		t.Fatal(err)
	}
	n := l.start(refusing...)
	l.wantRedrive(n, "[failed duplicate]", letters[0], letters[0])
	l.halt(n)

	n = l.start()
	unedited, edited := letters[0], letters[0]
	unedited.Body, edited.Edited = []byte("broken"), time.Now()
	letters[1].Record = "" // as an earlier release wrote it
	l.wantRedrive(n, "[duplicate delivered delivered]", unedited, edited, letters[1])
	var concurrent sync.WaitGroup
	for range 3 {
		concurrent.Go(func() { l.redrive(n, letters...) })
	}
	concurrent.Wait()
	l.wantAllOnce("2001 2001 2002 2002")
	l.halt(n)
	l.wantRedrive(l.start(), "[duplicate duplicate duplicate duplicate]", letters...)
}

func TestALetterOfARecordThatIsReadAgainIsDropped(t *testing.T) {
	tier.Slow(t)
	l := newLake(t)
	letters := l.deadLetters(1)
	stale := ofFailedRun(letters[0], 2)
	n := l.start()
	l.wantRedrive(n, "[ delivered]", stale, letters[0])
	l.produce(2)
	l.written(n, 3)
	l.wantRedrive(n, "[]", stale) // which commits the record
	l.wantRedrive(n, "[duplicate]", stale)
	l.wantAllOnce("")
}

func TestALetterOfADeletedTopicIsNotTakenForTheNewOnesRecord(t *testing.T) {
	tier.Slow(t)
	l := newLake(t)
	letters := l.deadLetters(2)
	letters[1].Record = "" // as an earlier release wrote it
	admin := kadm.NewClient(l.client)
	_, deleted := admin.DeleteTopic(t.Context(), "orders")
	if _, created := admin.CreateTopic(t.Context(), 2, 1, nil, "orders"); deleted != nil || created != nil {
		t.Fatal(deleted, created)
	}
	l.connect()
	l.produce(2)
	n := l.start()
	l.written(n, 2)
	l.wantRedrive(n, "[delivered delivered]", letters...)
	l.wantRedrive(n, "[duplicate duplicate]", letters...)
	l.wantAllOnce("")
}

func TestALetterWithoutARecordIsOnlyADuplicateOfItsCopies(t *testing.T) {
	tier.Slow(t)
	l := newLake(t)
	l.produce(1)
	n := l.start()
	l.written(n, 1)
	l.halt(n)
	foreign := func(id, body string) deadletter.Letter {
		return deadletter.Letter{ID: id, Body: []byte(body), Headers: map[string]string{"topic": "orders", "partition": "0", "offset": "0", "timestamp": "1"}}
	}
	l.wantRedrive(l.start(), "[delivered delivered duplicate]", foreign("1", "a"), foreign("2", "b"), foreign("3", "a"))
}

// To the reader, an aborted record is the same gap as a compacted one.
func TestOfTheOffsetsInAGapOnlyMarkersCountAsLanded(t *testing.T) {
	tier.Slow(t)
	l := newLake(t)
	first := l.deadLetters(1)[0]
	producer, err := kgo.NewClient(kgo.SeedBrokers(l.server), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionalID("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		r := &kgo.Record{Topic: "orders", Value: []byte("record")}
		if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), r).FirstErr(), producer.EndTransaction(t.Context(), end)); err != nil {
			t.Fatal(err)
		}
	}
	n := l.start()
	l.written(n, 1)
	l.halt(n)
	missing, marker, written := ofFailedRun(first, 2), ofFailedRun(first, 4), ofFailedRun(first, 6)
	l.wantRedrive(l.start(), "[delivered duplicate duplicate]", missing, marker, written)
}

// Both files have letters and records of the topic, and one is lost.
func TestTheLettersOfALostUploadAreRedrivenAgainAndNoOthers(t *testing.T) {
	tier.Slow(t)
	server := s3test.Start(t)
	server.Use(t)
	var lost atomic.Pointer[string]
	server.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") && strings.Contains(r.URL.Path, "/2001/") {
			if lost.CompareAndSwap(nil, &r.URL.Path); *lost.Load() == r.URL.Path {
				s3test.Refuse(w, http.StatusNotFound, "NoSuchUpload")
				return
			}
		}
		next.ServeHTTP(w, r)
	})
	l := newSerialLake(t)
	letters := l.deadLetters(4)
	l.produce(2)
	n := l.start("hdfs.path", "s3a://lake/%Y")
	l.written(n, 2)
	l.wantRedrive(n, "[delivered duplicate delivered duplicate]", letters...)
	l.written(n, 9)
	l.halt(n)
	if got := linesIn(server); !slices.Equal(got, l.produced) {
		t.Errorf("the store has %q, want %q", got, l.produced)
	}
}

// The position moves back over a letter's record, which is not written then.
func TestALetterAfterALostUploadStillLands(t *testing.T) {
	tier.Slow(t)
	server := s3test.Start(t)
	server.Use(t)
	refuse := func(key string, status int, code string) {
		server.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") && strings.Contains(r.URL.Path, key) {
				s3test.Refuse(w, status, code)
				return
			}
			next.ServeHTTP(w, r)
		})
	}
	refuse("", http.StatusBadRequest, "Unavailable")
	l, path := newSerialLake(t), []string{"hdfs.path", "s3a://lake/%{topic}"}
	l.produce(2)
	n := l.start(path...)
	l.written(n, 2)
	l.halt(n)
	letters := l.deadLetters(2, path...)
	refuse(server.Uploads("")[0], http.StatusNotFound, "NoSuchUpload")
	n = l.start(path...)
	l.until("the letters are taken", func() bool { return !slices.Contains(l.redrive(n, letters...), deadletter.Pending) })
	if got := linesIn(server); !slices.Equal(got, l.produced) {
		t.Errorf("the store has %q, want %q", got, l.produced)
	}
}

// The snapshot is of a running sink, which commits nothing to the lake before the rollback.
func TestALetterFromAfterADiskSnapshotIsNotTakenForTheRecordThatHasItsOffsetNow(t *testing.T) {
	tier.Slow(t)
	l := newLake(t)
	first := l.deadLetters(1)[0]
	later := ofFailedRun(first, 2)
	later.Body = []byte("undone")
	poll, id, _ := strings.Cut(later.Record, ":")
	later.Record = poll + "0:" + id
	l.produce(2)
	n := l.start()
	l.written(n, 2)
	l.halt(n)
	n = l.start()
	l.wantRedrive(n, "[delivered duplicate delivered]", first, ofFailedRun(first, 2), later)
	l.wantRedrive(n, "[duplicate]", later)
	l.produced = append(l.produced, "undone")
	l.wantAllOnce("")
}
