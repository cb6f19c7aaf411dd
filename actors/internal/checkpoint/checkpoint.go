// Package checkpoint is the copy of a topic channel's state that its sink keeps in the lake.
//
// A commit goes to the state topic, then to the checkpoint, and only then are its files
// published. So the checkpoint covers all that readers can see, and a cluster that has lost
// commits continues from it. persistence/FORMAT.md describes it.
package checkpoint

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

// MaxBytes bounds a checkpoint that is read.
const MaxBytes = 64 << 20

// ErrConflict says that somebody else has written the checkpoint.
var ErrConflict = errors.New("another writer has changed the lake's checkpoint")

// Store holds one checkpoint: a header of one short ASCII line, and a body. One goroutine at a time
// uses it. An error that wraps fs.ErrPermission makes the sink go on without the checkpoint.
type Store interface {
	// Header is "" if there is no checkpoint.
	Header(ctx context.Context) (string, error)
	// Body is that of the last Header.
	Body(ctx context.Context) ([]byte, error)
	// Replace is atomic and durable. It returns ErrConflict if the checkpoint has changed since
	// the last Header, or if that has failed and there is one.
	Replace(ctx context.Context, header string, body []byte) error
	// String tells an operator where it is.
	fmt.Stringer
}

// Join is the stored form of a checkpoint.
func Join(header string, body []byte) []byte { return fmt.Appendf(nil, "%s\n%s", header, body) }

// Split undoes Join.
func Split(stored []byte) (header string, body []byte) {
	first, body, _ := bytes.Cut(stored, []byte("\n"))
	return string(first), body
}

// Read returns the stored form from r, and closes it.
func Read(r io.ReadCloser) ([]byte, error) {
	stored, err := io.ReadAll(io.LimitReader(r, MaxBytes))
	return stored, errors.Join(err, r.Close())
}

// Lake is the sink's side.
type Lake interface {
	// Store returns the place of the checkpoint with this name, which is letters and digits.
	Store(name string) Store
	// Adopt returns the state to go on with, when that of a checkpoint replaces the sink's own.
	Adopt(own, newer map[string][]byte) (map[string][]byte, error)
}

// Topics is what a Channel knows besides, for a sink that keeps the checkpoint with each topic's data.
type Topics interface {
	// Topics returns those that are being read.
	Topics() []string
	// Compacted reports whether a topic keeps only the latest record of each key.
	Compacted(ctx context.Context, topic string) (bool, error)
	// Sample gives each the last records of every partition of a topic, with the limits of Recent.
	// With more places than one, it also gives as many before further offsets, evenly spaced.
	Sample(ctx context.Context, topic string, places int, each func(s *record.Slab, i int)) error
	// Run ends with the sink's run, before its last commit.
	Run() context.Context
}

// Channel is the topic channel's side.
type Channel interface {
	// Attach returns the sink's state after comparing it with the lake's. It precedes any change
	// of the lake. From then on each commit of a position writes the checkpoint.
	Attach(Lake) (map[string][]byte, error)
	// Check fails, and ends the run, if another cluster has taken the lake over.
	Check() error
	// Flush writes the checkpoint if the state has changed since the last one.
	Flush(ctx context.Context) error
	// Recent reports whether the channel has ever committed past a record. If so, each gets the last
	// records before the committed position of every partition, newest first: at most 100 or 4 MiB,
	// and none that retention has deleted. An event is valid during its call. Retry after an error.
	Recent(ctx context.Context, each func(s *record.Slab, i int)) (delivered bool, err error)
}

const format = 1

// Stamp identifies a checkpoint. It is its header, and the state topic has it first.
// The zero Stamp is none.
type Stamp struct {
	Format int `json:"v"`
	Writer
	// SeriesMs is when the channel began to read. Deleting its state topic begins a new series.
	SeriesMs int64 `json:"series"`
	// Seq grows within a series. Two copies of a cluster may reach the same, but not the same ID.
	Seq int64  `json:"seq"`
	ID  string `json:"id"`
	// Forked says that the series was begun because a clone of the cluster wrote to the lake.
	Forked bool `json:"forked,omitempty"`
}

// Writer is a channel in one generation of its cluster.
type Writer struct {
	Generation lineage.Generation `json:"generation"`
	StateTopic string             `json:"stateTopic"` // its id
}

// Parse reads a header.
func Parse(header string) (s Stamp, err error) {
	if header == "" {
		return s, nil
	}
	if json.Unmarshal([]byte(header), &s) != nil || s.None() {
		return s, errors.New("it is damaged; remove it to go on from the cluster's position")
	}
	if s.Format > format {
		return s, fmt.Errorf("it has format %d, from a newer sluice; upgrade this node", s.Format)
	}
	return s, nil
}

// Header is what Parse reads.
func (s Stamp) Header() string {
	text, _ := json.Marshal(s) // it always encodes
	return string(text)
}

// None reports whether s is no stamp.
func (s Stamp) None() bool { return s.ID == "" }

// Step is what a channel does about the lake's checkpoint.
type Step int

// The steps.
const (
	Continue Step = iota // from its own state
	Adopt                // the checkpoint's state
	Refuse               // to write
)

// Decide compares the stamp in the state topic with the lake's.
func (w Writer) Decide(own, lake Stamp) Step {
	switch {
	case lake.None():
		return Continue
	case lake.Generation.Began.After(w.Generation.Began):
		return Refuse
	case own.ID == lake.ID:
		return Continue
	case own.None() && lake.StateTopic != w.StateTopic && lake.Generation.ID == w.Generation.ID:
		return Continue // no restore has lost the state topic, so it was deleted to read again
	case own.Forked && own.SeriesMs != lake.SeriesMs && lake.Generation.ID == w.Generation.ID:
		return Continue // the clone still writes
	case cmp.Or(cmp.Compare(own.SeriesMs, lake.SeriesMs), cmp.Compare(own.Seq, lake.Seq)) > 0:
		return Continue
	}
	return Adopt
}

// Next returns the stamp of the next checkpoint, after Continue.
func (w Writer) Next(own, lake Stamp, id string, now time.Time) Stamp {
	next := Stamp{Format: format, Writer: w, SeriesMs: own.SeriesMs, Seq: own.Seq + 1, ID: id, Forked: own.Forked}
	switch {
	case own.None():
		next.SeriesMs = max(now.UnixMilli(), lake.SeriesMs+1)
	case own.SeriesMs == lake.SeriesMs && own.Seq == lake.Seq+1:
		next.Seq = own.Seq // attempts that never reached the lake must not outrank one that does
	}
	return next
}

// HasClone reports that the stamp which Decide would adopt is that of a clone, whose positions may
// count other records. stored is the last that this process has put into the lake: a state topic
// that still has it is no old snapshot.
func (w Writer) HasClone(own, lake, stored Stamp) bool {
	sameGeneration := lake.Generation.ID == w.Generation.ID && stored.Generation.ID == w.Generation.ID
	current := !stored.None() && own.SeriesMs == stored.SeriesMs && own.Seq >= stored.Seq
	return sameGeneration && current && w.Decide(own, lake) == Adopt
}

// Fork returns s in a series that the writer of lake does not share.
func (s Stamp) Fork(lake Stamp, now time.Time) Stamp {
	s.SeriesMs, s.Forked = max(now.UnixMilli(), lake.SeriesMs+1), true
	return s
}

// Dir is the directory of the checkpoints in a lake. Hive, Spark and shells skip names that
// begin with a dot, so those in it do too.
const Dir = ".sluice"

// FS is what Files needs of a file system. Paths are absolute, and changes are durable on return.
type FS interface {
	List(ctx context.Context, dir string) (names []string, err error)
	Open(ctx context.Context, path string) (io.ReadCloser, error)
	// Create also creates the directory.
	Create(ctx context.Context, path string, data []byte) error
	// Rename fails with fs.ErrExist if to is taken.
	Rename(ctx context.Context, from, to string) error
	Remove(ctx context.Context, path string) error
}

// Files is a Store of numbered files, of which the highest counts. Only one writer can rename
// its file to the next number.
type Files struct {
	fs          FS
	dir, prefix string

	number int64 // of stored; 0 for none
	stored []byte
	listed []string // by the last Header
	failed error    // of the last Header
}

// NewFiles returns the checkpoint with this name in the directory lake.
func NewFiles(in FS, lake, name string) *Files {
	return &Files{fs: in, dir: path.Join(lake, Dir), prefix: "." + name + "."}
}

func (f *Files) String() string { return f.path("*") }

func (f *Files) path(suffix any) string { return path.Join(f.dir, f.prefix+fmt.Sprint(suffix)) }

// list returns the suffixes of the checkpoint's files, and the highest that is a number.
func (f *Files) list(ctx context.Context) (suffixes []string, highest int64, err error) {
	names, err := f.fs.List(ctx, f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, nil
	}
	for _, name := range names {
		if suffix, ok := strings.CutPrefix(name, f.prefix); ok {
			number, _ := strconv.ParseInt(suffix, 10, 64) // 0 for an unfinished file
			suffixes, highest = append(suffixes, suffix), max(highest, number)
		}
	}
	return suffixes, highest, err
}

// Header implements Store.
func (f *Files) Header(ctx context.Context) (string, error) {
	if f.failed = f.load(ctx); f.failed != nil {
		return "", f.failed
	}
	header, _ := Split(f.stored)
	return header, nil
}

func (f *Files) load(ctx context.Context) error {
	listed, highest, err := f.list(ctx)
	if f.listed = listed; err != nil || highest == f.number {
		return err
	}
	if f.number, f.stored = 0, nil; highest == 0 {
		return nil
	}
	r, err := f.fs.Open(ctx, f.path(highest))
	if err != nil {
		return err
	}
	stored, err := Read(r)
	if err == nil {
		f.number, f.stored = highest, stored
	}
	return err
}

// Body implements Store.
func (f *Files) Body(context.Context) ([]byte, error) {
	_, body := Split(f.stored)
	return body, nil
}

// Replace implements Store.
func (f *Files) Replace(ctx context.Context, header string, body []byte) error {
	if f.failed != nil {
		return f.failed
	}
	stored, unfinished := Join(header, body), f.path("new-"+rand.Text())
	err := f.fs.Create(ctx, unfinished, stored)
	if err == nil {
		err = f.fs.Rename(ctx, unfinished, f.path(f.number+1))
	}
	if err != nil {
		_ = f.fs.Remove(ctx, unfinished) // or the next Replace does
		if errors.Is(err, fs.ErrExist) {
			return ErrConflict
		}
		return err
	}
	// The number is also free if others have gone past it.
	if _, highest, err := f.list(ctx); err != nil || highest != f.number+1 {
		return cmp.Or(err, ErrConflict)
	}
	f.number, f.stored = f.number+1, stored
	for _, suffix := range f.listed {
		_ = f.fs.Remove(ctx, f.path(suffix)) // likewise
	}
	return nil
}
