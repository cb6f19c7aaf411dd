package partitionlog_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestCompactionPassesABrokenBatchAndLearnsNothingFromIt(t *testing.T) {
	keyed := func(key, value string) pair { return pair{key: []byte(key), value: []byte(value)} }
	notGzip := batchOf(nobody, keyed("b", "lost"))
	notGzip[22] = byte(record.Gzip)
	halfGood := batchOf(nobody, keyed("b", "lost"), keyed("c", "lost"))
	halfGood[len(halfGood)-1] = 0xff
	sum(notGzip)
	sum(halfGood)
	l := &memoryLog{}
	for _, b := range []record.Batch{batchOf(nobody, keyed("a", "old"), keyed("b", "kept")), notGzip, halfGood, batchOf(nobody, keyed("a", "new"))} {
		l.add(b)
	}
	if err := pass(partitionlog.NewCleaner(0, noProducer, nil, time.Hour, 0), l, partitionlog.Range{To: l.next}); err != nil {
		t.Fatal(err)
	}
	if len(l.batches) != 4 || !bytes.Equal(l.batches[1][17:], notGzip[17:]) || !bytes.Equal(l.batches[2][17:], halfGood[17:]) {
		t.Fatalf("%d batches are left, want the broken ones unchanged", len(l.batches))
	}
	if first := l.batches[0]; bytes.Contains(first, []byte("old")) || !bytes.Contains(first, []byte("kept")) {
		t.Errorf("the first batch is %q, want only the record that no good batch supersedes", first[record.HeaderSize:])
	}
}
