package deadletter

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
)

// releasedLine is as the first release wrote it.
const releasedLine = `{"time":"2026-03-01T10:00:00.123456789Z","sink":"k1","code":"size","reason":"too large","headers":{"k":"v"},"body":"b2xk"}` + "\n"

var k1 = Name{Agent: "a1", Component: "k1"}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func add(t *testing.T, q *Queue, bodies ...string) (discarded int) {
	t.Helper()
	batch := record.NewSlab(64)
	defer batch.Release()
	var letters []Letter
	for i, body := range bodies {
		batch.Append([]byte(body))
		letters = append(letters, New(Origin{Sink: "k1"}, batch, i, "size", "too large"))
	}
	discarded, err := q.Add(letters)
	check(t, err)
	return discarded
}

// read also holds the queue's counts against its file.
func read(t *testing.T, q *Queue) (letters []Letter) {
	t.Helper()
	s, err := q.Snapshot()
	check(t, err)
	defer s.Close()
	check(t, s.Scan(0, func(e Entry) bool {
		letters = append(letters, e.Letter())
		if e.ID() != e.Letter().ID {
			t.Errorf("ID() is %q, and the letter's %q", e.ID(), e.Letter().ID)
		}
		return true
	}))
	if stats, err := q.Stats(); err != nil || stats.Letters != int64(len(letters)) {
		t.Errorf("stats are %+v %v, and the file has %d letters", stats, err, len(letters))
	}
	return letters
}

func wantBodies(t *testing.T, q *Queue, want ...string) {
	t.Helper()
	var got []string
	for _, l := range read(t, q) {
		got = append(got, string(l.Body))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the queue has %.80q, want %.80q", got, want)
	}
}

func write(t *testing.T, q *Queue, text []byte) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(q.Path()), 0o700))
	check(t, os.WriteFile(q.Path(), text, 0o600))
}

func TestReleasedLinesKeepTheirIDsThroughRewritesAndEncryption(t *testing.T) {
	keys := encryption.NewKeyring("test")
	check(t, keys.Generate())
	encrypting, err := encryption.NewCipher(keys)
	check(t, err)
	for _, cipher := range []*encryption.Cipher{nil, encrypting} {
		dir := t.TempDir()
		q := NewStore(dir, cipher).Queue(k1)
		write(t, q, cipher.SealLine([]byte(releasedLine)))
		add(t, q, "gone", "new")
		before := read(t, q)
		r, err := q.Rewrite()
		check(t, err)
		r.Remove(1)
		edited := before[2]
		edited.Body = []byte("edited")
		r.Replace(2, edited)
		check(t, r.Commit(t.Context()))
		r.Close()

		q = NewStore(dir, cipher).Queue(k1)
		wantBodies(t, q, "old", "edited")
		if after := read(t, q); after[0].ID != "7faaf75b74e1a36a" || after[0].Headers["k"] != "v" || after[1].ID != before[2].ID {
			t.Errorf("got %+v, before %+v", after, before)
		}
		text, err := os.ReadFile(q.Path())
		check(t, err)
		if plain := bytes.Contains(text, []byte("too large")); plain != (cipher == nil) {
			t.Errorf("the file is %s", text)
		}
	}
}

func TestANewLineHasTheReleasedFields(t *testing.T) {
	batch := record.NewSlab(64)
	defer batch.Release()
	batch.Append([]byte("old"))
	batch.SetCommon("k", []byte("v"))
	l := New(Origin{Sink: "k1"}, batch, 0, "size", "too large")
	var got, want map[string]json.RawMessage
	check(t, errors.Join(json.Unmarshal(l.Line(), &got), json.Unmarshal([]byte(releasedLine), &want)))
	for key := range want {
		if got[key] == nil || key != "time" && !bytes.Equal(got[key], want[key]) {
			t.Errorf("%s is %s, want %s", key, got[key], want[key])
		}
	}
}

func TestARedrivenEventComesBackAsTheSameLetter(t *testing.T) {
	batch := record.NewSlab(64)
	batch.Append([]byte("\x00\xff"))
	batch.SetCommon("key", []byte("\xfe\x01"))
	batch.SetCommon(RedriveHeader, []byte("a client's own"))
	first := New(Origin{Sink: "k1"}, batch, 0, "size", "")
	batch.Release()
	l := first
	for want := 1; want <= 2; want++ {
		batch = Batch([]Letter{Decode(l.Line())})
		l = New(Origin{Sink: "k1"}, batch, 0, "size", "")
		batch.Release()
		if l.ID != first.ID || l.Redrives != want || string(l.Body) != "\x00\xff" || string(l.Header("key")) != "\xfe\x01" || len(l.Headers) != 1 {
			t.Fatalf("redrive %d made %+v of %+v", want, l, first)
		}
	}
}

func TestARewriteKeepsWhatIsAppendedMeanwhile(t *testing.T) {
	q := NewStore(t.TempDir(), nil).Queue(k1)
	long := strings.Repeat("x", 200<<10)
	add(t, q, "a", long, "c")
	r, err := q.Rewrite()
	check(t, err)
	if _, err := q.Rewrite(); !errors.Is(err, ErrBusy) {
		t.Errorf("a second rewrite: %v", err)
	}
	add(t, q, "d")
	r.Remove(0)
	check(t, r.Commit(t.Context()))
	wantBodies(t, q, long, "c", "d")
	add(t, q, "e")
	r.Remove(2)
	check(t, r.Commit(t.Context()))
	r.Remove(1) // not committed
	r.Close()
	wantBodies(t, q, long, "d", "e")
}

func TestALineThatACrashCutOffSpoilsNoOther(t *testing.T) {
	q := NewStore(t.TempDir(), nil).Queue(k1)
	write(t, q, []byte(releasedLine+`{"time":`))
	r, err := q.Rewrite()
	check(t, err)
	defer r.Close()
	add(t, q, "next")
	wantBodies(t, q, "old", `{"time":`, "next")
	r.Remove(0)
	check(t, r.Commit(t.Context()))
	add(t, q, "last")
	wantBodies(t, q, `{"time":`, "next", "last")
	if code := read(t, q)[0].Code; code != CodeDamaged {
		t.Errorf("the code is %q", code)
	}
}

func TestAFileThatAnotherProgramRemovesIsNotBroughtBack(t *testing.T) {
	q := NewStore(t.TempDir(), nil).Queue(k1)
	add(t, q, "a", "b")
	r, err := q.Rewrite()
	check(t, err)
	defer r.Close()
	check(t, os.Remove(q.Path()))
	add(t, q, "c")
	r.Remove(0)
	if err := r.Commit(t.Context()); err == nil {
		t.Error("the rewrite replaced a file that it had not read")
	}
	wantBodies(t, q, "c")
}

func TestAFullQueueDiscardsOnlyWhenToldAndNeverARedrivenLetter(t *testing.T) {
	q := NewStore(t.TempDir(), nil).Queue(k1)
	q.SetLimit(Limit{MaxBytes: 1})
	add(t, q, "a")
	add(t, q, "b")
	q.SetLimit(Limit{MaxBytes: 1, Discard: true})
	if discarded := add(t, q, "c", "d"); discarded != 2 {
		t.Errorf("%d discarded, want 2", discarded)
	}
	back := read(t, q)[0]
	back.Redrives = 1
	_, err := q.Add([]Letter{back})
	check(t, err)
	wantBodies(t, q, "a", "b", "a")
	r, err := q.Rewrite()
	check(t, err)
	r.MakeRoom()
	during, _ := q.Stats()
	r.Close()
	if after, _ := q.Stats(); during.Full || !after.Full || after.Discarded != 2 {
		t.Errorf("during a redrive %+v, after it %+v", during, after)
	}
}

func TestAPinKeepsCommitsOutButNotFromStopping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		q := NewStore(dir, nil).Queue(k1)
		add(t, q, "a", "b")
		unpin, err := Pin(dir)
		check(t, err)
		r, err := q.Rewrite()
		check(t, err)
		defer r.Close()
		r.Remove(0)
		ctx, cancel := context.WithTimeout(t.Context(), 2*lockGrace)
		defer cancel()
		if err := r.Commit(ctx); !errors.Is(err, ErrPinned) || ctx.Err() == nil {
			t.Errorf("while pinned: %v, and the context: %v", err, ctx.Err())
		}
		wantBodies(t, q, "a", "b")
		time.AfterFunc(lockGrace/2, unpin)
		check(t, r.Commit(ctx))
		wantBodies(t, q, "b")
	})
}

func TestADamagedLineIsFoundByTheIDThatIsListed(t *testing.T) {
	l := Decode([]byte(releasedLine))
	line := l.Line()
	var text []byte
	for i := range len(line) - 1 {
		damaged := bytes.Clone(line)
		damaged[i] ^= 0x80
		text = append(text, damaged...)
	}
	q := NewStore(t.TempDir(), nil).Queue(k1)
	write(t, q, text)
	if letters := read(t, q); letters[0].Code != CodeDamaged || letters[0].ID != l.ID {
		t.Errorf("the first line is %+v, want it damaged with id %s", letters[0], l.ID)
	}
}

func TestHeaderKeysThatAreNotUTF8StayExact(t *testing.T) {
	want := map[string]string{"\xff": "one", "\xfe": "\x80", "\ufffd": "three"}
	l := Decode([]byte(releasedLine))
	l.DeleteHeader("k")
	for key, value := range want {
		l.SetHeader(key, []byte(value))
	}
	for _, got := range []Letter{Decode(l.Line()), l} {
		for key, value := range want {
			if string(got.Header(key)) != value || len(got.Headers) != len(want) {
				t.Errorf("header %q is %q among %q, want %q", key, got.Header(key), got.Headers, value)
			}
		}
	}
}
