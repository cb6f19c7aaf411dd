package backup_test

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/backup"
)

var (
	quiet   = persistence.Options{Log: slog.New(slog.DiscardHandler), MinFree: 1 << 20, Threshold: 64}
	payload = append(make([]byte, 8), bytes.Repeat([]byte("event "), 20)...)
	fileKey = persistence.SinkKey("a1", "k1", "file/0")
	planKey = persistence.SinkKey("a1", "k1", "plan/file/0")
	files   = map[string]string{"dead-letters/a1/k1.jsonl": "{}\n", "deployed/shop.json": "{}", "node": "n1"}
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, dir, name, text string) {
	t.Helper()
	path := filepath.Join(dir, name)
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o600))
}

// stoppedNode returns a data directory with one batch, the state of a sink, and files.
func stoppedNode(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	s, err := persistence.Open(dir, quiet)
	must(t, err)
	l, err := s.OpenLog("channel/a1/c1", persistence.LogOptions{})
	must(t, err)
	must(t, s.Do(&persistence.Write{
		Appends: []persistence.Append{{Log: l, Count: 1, Payload: payload}},
		Sets:    []persistence.KV{{Key: fileKey, Value: []byte(`{"len":5}`)}, {Key: planKey, Value: []byte("{}")}},
	}))
	must(t, s.Close())
	for name, text := range files {
		writeFile(t, dir, name, text)
	}
	return dir
}

func backupOf(t *testing.T, dir string) []byte {
	t.Helper()
	return backupWithKeys(t, dir, nil)
}

func restore(t *testing.T, from io.Reader, dir string) error {
	_, err := backup.Restore(t.Context(), from, dir, backup.RestoreOptions{Log: quiet.Log})
	return err
}

func TestRestoreBringsBackTheStoreAndTheFilesBesideIt(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "data")
	must(t, restore(t, bytes.NewReader(backupOf(t, stoppedNode(t))), dir))
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != want {
			t.Errorf("%s holds %q (%v), want %q", name, got, err, want)
		}
	}
	s, err := persistence.Open(dir, quiet)
	must(t, err)
	defer func() { must(t, s.Close()) }()
	l, err := s.OpenLog("channel/a1/c1", persistence.LogOptions{})
	must(t, err)
	if got, err := l.Read(persistence.Entry{}, nil); !bytes.Equal(got, payload) {
		t.Errorf("the batch is %q (%v)", got, err)
	}
	if _, ok, _ := s.Get(fileKey); ok {
		t.Error("the sink still knows the length of its file, and would truncate it")
	}
	if _, ok, _ := s.Get(planKey); !ok {
		t.Error("the sink has lost its other state")
	}
}

func TestRestoreKeepsTheStagedFilesThatHaveARecord(t *testing.T) {
	from, to := t.TempDir(), filepath.Join(t.TempDir(), "data")
	s, err := persistence.Open(from, quiet)
	must(t, err)
	must(t, s.Do(&persistence.Write{Sets: []persistence.KV{{Key: fileKey, Value: []byte(`{"store":"s3a://lake","len":4,"id":"KNOWN"}`)}}}))
	must(t, s.Close())
	writeFile(t, from, "staging/a1/k1/KNOWN", "data")
	writeFile(t, from, "staging/a1/k1/LATER", "data")
	must(t, restore(t, bytes.NewReader(backupOf(t, from)), to))
	if got, _ := filepath.Glob(filepath.Join(to, "staging/a1/k1/*")); len(got) != 1 || filepath.Base(got[0]) != "KNOWN" {
		t.Errorf("restored %q, want KNOWN alone", got)
	}
	s, err = persistence.Open(to, quiet)
	must(t, err)
	defer func() { must(t, s.Close()) }()
	if _, ok, _ := s.Get(fileKey); !ok {
		t.Error("the sink has lost the record of its staged file, and would never upload it")
	}
}

func TestEveryTruncationAndFlippedBitIsRefused(t *testing.T) {
	good := backupOf(t, stoppedNode(t))
	check := func(what string, at int, b []byte) {
		if _, err := backup.Verify(t.Context(), bytes.NewReader(b), nil); !errors.Is(err, backup.ErrDamaged) {
			t.Fatalf("%s at byte %d of %d: got %v, want ErrDamaged", what, at, len(good), err)
		}
	}
	for at := range good {
		check("truncated", at, good[:at])
		flipped := slices.Clone(good)
		flipped[at] ^= 1 << (at % 8)
		check("a flipped bit", at, flipped)
	}
	check("more data", len(good), append(slices.Clone(good), 0))

	dir := filepath.Join(t.TempDir(), "data")
	if err := restore(t, bytes.NewReader(good[:len(good)-1]), dir); !errors.Is(err, backup.ErrDamaged) {
		t.Errorf("restore of a truncated backup: got %v, want ErrDamaged", err)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("the failed restore left its directory: %v", err)
	}
}

func TestNothingIsOverwritten(t *testing.T) {
	node, other := stoppedNode(t), t.TempDir()
	good := backupOf(t, node)
	writeFile(t, other, "notes", "mine")
	for _, dir := range []string{node, other} {
		if err := restore(t, bytes.NewReader(good), dir); err == nil || !strings.Contains(err.Error(), "is not empty") {
			t.Errorf("restore into a directory with data: got %v", err)
		}
	}
	if r, err := persistence.Check(node, quiet); err != nil || len(r.Doubts) > 0 || len(r.Logs) != 1 {
		t.Errorf("the store after the refusal: %+v, %v", r, err)
	}
	if _, err := backup.Save(t.Context(), filepath.Join(other, "notes"), "", bytes.NewReader(good), nil); err == nil {
		t.Error("a backup was saved over a file")
	}
	if _, err := backup.Save(t.Context(), filepath.Join(other, "short"), "", bytes.NewReader(good[:len(good)/2]), nil); err == nil {
		t.Error("half a backup was saved")
	}
	entries, err := os.ReadDir(other)
	must(t, err)
	if text, _ := os.ReadFile(filepath.Join(other, "notes")); len(entries) != 1 || string(text) != "mine" {
		t.Errorf("the directory holds %v, and the file %q", entries, text)
	}
}

// atEOF calls fn when it is read.
type atEOF func()

func (fn atEOF) Read([]byte) (int, error) { fn(); return 0, io.EOF }

func TestAnInterruptedRestoreDoesNotOpenAndCanBeRepeated(t *testing.T) {
	tier.Medium(t)
	good, dir, crashed := backupOf(t, stoppedNode(t)), t.TempDir(), t.TempDir()
	must(t, restore(t, io.MultiReader(bytes.NewReader(good), atEOF(func() {
		must(t, os.CopyFS(crashed, os.DirFS(dir)))
		if err := restore(t, bytes.NewReader(good), dir); err == nil {
			t.Error("two restores wrote to one directory")
		}
	})), dir))

	_, opened := persistence.Open(crashed, quiet)
	_, repaired := persistence.Repair(crashed, true, quiet)
	for _, err := range []error{opened, repaired} {
		if err == nil || !strings.Contains(err.Error(), "run sluice restore again") {
			t.Errorf("got %v, want a refusal that names the next step", err)
		}
	}
	must(t, restore(t, bytes.NewReader(good), crashed))
	if r, err := persistence.Check(crashed, quiet); err != nil || len(r.Doubts) > 0 || len(r.Logs) != 1 {
		t.Errorf("the store after the second restore: %+v, %v", r, err)
	}
}

func TestAFailureOnTheNodeReachesTheReader(t *testing.T) {
	dir := t.TempDir()
	s, err := persistence.Open(dir, quiet)
	must(t, err)
	must(t, s.Close())
	var b bytes.Buffer
	if err := backup.Write(&b, s, dir, backup.Header{}); !errors.Is(err, persistence.ErrClosed) {
		t.Errorf("Write: got %v, want ErrClosed", err)
	}
	if _, err := backup.Verify(t.Context(), &b, nil); err == nil || !strings.Contains(err.Error(), "the node is stopping") {
		t.Errorf("Verify: got %v, want the node's reason", err)
	}
}
