package taildir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

// position is an entry of Flume's position file.
type position struct {
	Inode uint64
	Pos   int64
	Path  string
}

// parsePositions reads the text of a position file. Fields of other names are
// passed over, as is anything a later Flume may add.
func parsePositions(text []byte) ([]position, error) {
	var entries []struct {
		Inode *uint64 `json:"inode"`
		Pos   *int64  `json:"pos"`
		File  *string `json:"file"`
	}
	text = bytes.TrimSpace(textfile.Clean(text))
	if len(text) == 0 {
		return nil, nil
	}
	if err := json.Unmarshal(text, &entries); err != nil {
		return nil, err
	}
	all := make([]position, 0, len(entries))
	for i, e := range entries {
		if e.Inode == nil || e.Pos == nil || e.File == nil {
			return nil, fmt.Errorf("entry %d lacks inode, pos or file", i+1)
		}
		if *e.Pos < 0 {
			return nil, fmt.Errorf("entry %d has the invalid position %d", i+1, *e.Pos)
		}
		all = append(all, position{Inode: *e.Inode, Pos: *e.Pos, Path: *e.File})
	}
	return all, nil
}

// appendPositions appends the text of a position file: one line, Flume's order
// of fields.
func appendPositions(text []byte, all []position) []byte {
	text = append(text, '[')
	for i, p := range all {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(text, `{"inode":`...)
		text = strconv.AppendUint(text, p.Inode, 10)
		text = append(text, `,"pos":`...)
		text = strconv.AppendInt(text, p.Pos, 10)
		text = append(text, `,"file":`...)
		path, _ := json.Marshal(p.Path) // a string can always be written
		text = append(text, path...)
		text = append(text, '}')
	}
	return append(text, ']')
}

// positionBook knows how far each file is settled and keeps the position file
// up to date. Run's goroutine says what is read, Settled what is safe, and a
// goroutine of its own writes.
type positionBook struct {
	path        string
	receiptPath string
	interval    time.Duration
	wrote       *fileio.OwnWrites
	log         *slog.Logger
	groups      []*tailGroup // only their directories are read

	writing sync.Mutex // taken before mu
	text    []byte     // as last written
	receipt receipt
	failing bool

	mu      sync.Mutex
	files   map[string]*bookEntry // by stream
	opened  bool                  // every file has its entry; before, writing would drop positions
	version uint64                // counts the entries forgotten
	written uint64                // the version that was last written, or could not be
	emitted int                   // batches
	settled int
	stopped bool
	changed chan struct{}
}

type bookEntry struct {
	position
	listed bool // its file matches now
}

func newPositionBook(path string, interval time.Duration, wrote *fileio.OwnWrites, log *slog.Logger) *positionBook {
	return &positionBook{
		path:     path,
		interval: max(interval, time.Second),
		wrote:    wrote,
		log:      log,
		files:    map[string]*bookEntry{},
		changed:  make(chan struct{}, 1),
	}
}

// set notes a file's place and whether it belongs into the position file. The
// settled position stays when the stream is known.
func (b *positionBook) set(stream string, p position, listed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.files[stream]
	if e == nil {
		e = &bookEntry{position: p}
		b.files[stream] = e
	}
	e.Inode, e.Path, e.listed = p.Inode, p.Path, listed
	b.notify()
}

// forget drops an entry and returns the first version without it.
func (b *positionBook) forget(stream string) (version uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.files, stream)
	b.version++
	b.notify()
	return b.version
}

// reached says whether writing has come as far as version.
func (b *positionBook) reached(version uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.written >= version
}

// open allows the file to be written.
func (b *positionBook) open() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.opened = true
	b.notify()
}

// taking says that a batch is about to be emitted.
func (b *positionBook) taking() {
	b.mu.Lock()
	b.emitted++
	b.mu.Unlock()
}

// refused takes taking back.
func (b *positionBook) refused() {
	b.mu.Lock()
	b.emitted--
	b.mu.Unlock()
}

// settle notes that everything of the stream before at is safe. After the end
// of Run it writes by itself, once nothing is on its way any more.
func (b *positionBook) settle(at api.Checkpoint) {
	b.mu.Lock()
	b.settled++
	if e := b.files[at.Stream]; e != nil && !at.Gone {
		e.Pos = int64(at.Pos)
	}
	last := b.stopped && b.settled >= b.emitted
	b.notify()
	b.mu.Unlock()
	if last && !b.deleted() { // a script may not wait for the end of the stop
		b.write()
	}
}

// notify wakes the writer. The caller holds mu.
func (b *positionBook) notify() { task.Notify(b.changed) }

// run writes the file when something has changed, but not more often than the
// interval says, until stop is closed.
func (b *positionBook) run(stop <-chan struct{}) {
	check := time.NewTicker(b.interval)
	defer check.Stop()
	for {
		select {
		case <-stop:
			b.mu.Lock()
			b.stopped = true
			b.mu.Unlock()
			b.write()
			return
		case <-b.changed:
		case <-check.C:
			if !b.deleted() {
				continue
			}
		}
		begun := time.Now()
		if !b.write() {
			continue
		}
		task.WaitAtMost(stop, max(b.interval, fileio.RestAfter(time.Since(begun))))
	}
}

// write writes the file if it would change. It is false until the book is opened.
func (b *positionBook) write() bool {
	b.writing.Lock()
	defer b.writing.Unlock()
	b.mu.Lock()
	if !b.opened {
		b.mu.Unlock()
		return false
	}
	version := b.version
	all := make([]position, 0, len(b.files))
	for _, e := range b.files {
		if e.listed {
			all = append(all, e.position)
		}
	}
	b.mu.Unlock()
	for i := range all {
		all[i].Path = asFlumeSpells(all[i].Path, b.groups)
	}
	slices.SortFunc(all, func(x, y position) int { return strings.Compare(x.Path, y.Path) })
	b.replace(appendPositions(nil, all))
	b.mu.Lock()
	b.written = version
	b.mu.Unlock()
	return true
}

// deleted reports whether the file was deleted or emptied since it was last written.
func (b *positionBook) deleted() bool {
	b.writing.Lock()
	defer b.writing.Unlock()
	return b.text != nil && missingOrEmpty(b.path)
}

func missingOrEmpty(path string) bool {
	info, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0
}

func (b *positionBook) replace(text []byte) {
	if b.text != nil && missingOrEmpty(b.path) {
		b.log.Warn("position file was deleted or emptied while the source ran; writing it again; to read logs again, stop the agent first", "file", b.path)
		b.text = nil
		b.saveReceipt("") // in case it cannot be written
	}
	if bytes.Equal(text, b.text) {
		return
	}
	err := b.wrote.Write(b.path, text)
	switch {
	case err == nil:
		b.text, b.failing = text, false
		b.saveReceipt(b.wrote.Newest())
	case !b.failing:
		b.failing = true
		b.log.Error("cannot write position file; sluice's checkpoints are not affected, but Flume could not resume from it", "err", err)
	}
}

// saveReceipt notes the hash of the text that was written, or "" for a file that is missing.
func (b *positionBook) saveReceipt(hash string) {
	b.receipt.Hash = hash
	b.receipt.Written = hash != ""
	b.receipt.Ignored = false
	b.receipt.Dir = markDir(filepath.Dir(b.path))
	if err := saveStateUnsynced(b.receiptPath, b.receipt); err != nil {
		b.log.Debug("cannot note that the position file was written", "err", err)
	}
}

// expandHome replaces a leading ~ by the user's home directory.
func expandHome(path string) (string, error) {
	rest, ok := strings.CutPrefix(path, "~/")
	if !ok {
		return path, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("expand %s: %w", path, err)
	}
	return filepath.Join(home, rest), nil
}
