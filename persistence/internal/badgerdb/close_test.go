package badgerdb

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
)

func TestClosingReportsAFlushThatFails(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	s := &DB{dir: &datadir.Dir{}, logger: badgerLog{log: slog.New(slog.DiscardHandler)}}
	if err := s.Open(dir); err != nil {
		t.Fatal(err)
	}
	txn := s.db.NewTransactionAt(1, true)
	if err := txn.Set([]byte("key"), nil); err != nil {
		t.Fatal(err)
	}
	if err := s.commit(txn, 100); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(table.NewFilename(1, dir), nil, 0o600); err != nil { // takes the first table's name
		t.Fatal(err)
	}
	if err := s.Close(); err == nil || !strings.Contains(err.Error(), "flushing memtable") {
		t.Fatalf("close = %v, want the error of the flush", err)
	}

	// The retry has another name, so Badger soon releases the directory.
	if err := os.Remove(table.NewFilename(1, dir)); err != nil {
		t.Fatal(err)
	}
	again := &DB{dir: s.dir, logger: s.logger}
	for deadline := time.After(time.Minute); again.Open(dir) != nil; {
		select {
		case <-time.After(200 * time.Millisecond):
		case <-deadline:
			t.Fatal("the directory does not open again")
		}
	}
	if tables := again.db.Tables(); len(tables) != 1 || tables[0].KeyCount == 0 {
		t.Errorf("tables: %+v, want one with the key", tables)
	}
	if err := again.Close(); err != nil {
		t.Error(err)
	}
}
