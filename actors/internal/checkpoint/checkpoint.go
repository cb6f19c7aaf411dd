// Package checkpoint is the copy of a topic channel's state that its sink keeps in the lake.
//
// A commit goes to the state topic, then to the checkpoint, and only then are its files
// published. So the checkpoint covers all that readers can see, and a cluster that has lost
// commits continues from it. persistence/FORMAT.md describes it.
package checkpoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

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
