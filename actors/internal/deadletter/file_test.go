package deadletter

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
)

func letters(n int) []Letter {
	s := record.NewSlab(64)
	defer s.Release()
	s.Append([]byte("body"))
	var list []Letter
	for range n {
		list = append(list, NewLetter(Origin{Sink: "k1"}, s, 0, "serialize", "no schema"))
	}
	return list
}

// A folder that was missing, or a full disk, is the world: the next batch may
// find it better.
func TestDeadLettersAreWrittenAgainAfterAFailure(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "letters")
	if err := os.WriteFile(dir, nil, 0o600); err != nil { // where the folder should be
		t.Fatal(err)
	}
	d := New(nil, filepath.Join(dir, "k1.jsonl"), nil)
	if _, err := d.Add(letters(1)); err == nil {
		t.Fatal("written into a folder that is none")
	}
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Add(letters(2)); err != nil {
		t.Fatalf("with the folder in order: %v", err)
	}
	if err := d.Sync(); err != nil {
		t.Fatal(err)
	}
	if s, err := d.queue.Stats(); err != nil || s.Letters != 2 {
		t.Errorf("got %+v %v, want 2 letters", s, err)
	}
}

// What a failed sync has left on disk is not known: nothing counts as done for
// lying there before the run is made anew.
func TestDeadLettersThatWereNotSyncedStayUnsynced(t *testing.T) {
	d := New(nil, filepath.Join(t.TempDir(), "k1.jsonl"), nil)
	if err := d.Sync(); err == nil {
		t.Fatal("synced a file that does not exist")
	}
	if _, err := d.Add(letters(1)); err != nil {
		t.Fatal(err)
	}
	if err := d.Sync(); err == nil {
		t.Fatal("synced, want the error of the failed sync")
	}
}
