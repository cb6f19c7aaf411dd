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

// positionWriter knows how far each file is acknowledged and keeps the position file
// up to date. Run's goroutine says what is read, Settled what is safe, and a
// goroutine of its own writes.
type positionWriter struct {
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
	files   map[string]*writerEntry // by stream
	opened  bool                    // every file has its entry; before, writing would drop positions
	version uint64                  // counts the entries forgotten
	written uint64                  // the version that was last written, or could not be
	// Batches that Emit has taken, and those acknowledged. After a stop the last acknowledgement writes the file.
	emitted, acked int
	stopped        bool
	changed        chan struct{}
}

type writerEntry struct {
	position
	listed bool // its file matches now
}

func newPositionWriter(path string, interval time.Duration, wrote *fileio.OwnWrites, log *slog.Logger) *positionWriter {
	return &positionWriter{
		path:     path,
		interval: max(interval, time.Second),
		wrote:    wrote,
		log:      log,
		files:    map[string]*writerEntry{},
		changed:  make(chan struct{}, 1),
	}
}

// set notes a file's place and whether it belongs into the position file. The
// acknowledged position stays when the stream is known.
func (w *positionWriter) set(stream string, p position, listed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.files[stream]
	if e == nil {
		e = &writerEntry{position: p}
		w.files[stream] = e
	}
	e.Inode, e.Path, e.listed = p.Inode, p.Path, listed
	w.notify()
}

// forget drops an entry and returns the first version without it.
func (w *positionWriter) forget(stream string) (version uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.files, stream)
	w.version++
	w.notify()
	return w.version
}

// reached says whether writing has come as far as version.
func (w *positionWriter) reached(version uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.written >= version
}

// open allows the file to be written.
func (w *positionWriter) open() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.opened = true
	w.notify()
}

// taking says that a batch is about to be emitted.
func (w *positionWriter) taking() {
	w.mu.Lock()
	w.emitted++
	w.mu.Unlock()
}

// refused takes taking back.
func (w *positionWriter) refused() {
	w.mu.Lock()
	w.emitted--
	w.mu.Unlock()
}

// ack notes that everything of the stream before at is safe. After the end
// of Run it writes by itself, once nothing is in flight any more.
func (w *positionWriter) ack(at api.Checkpoint) {
	w.mu.Lock()
	w.acked++
	if e := w.files[at.Stream]; e != nil && !at.Gone {
		e.Pos = int64(at.Pos)
	}
	last := w.stopped && w.acked >= w.emitted
	w.notify()
	w.mu.Unlock()
	if last && !w.deleted() { // a script may not wait for the end of the stop
		w.write()
	}
}

// notify wakes the writer. The caller holds mu.
func (w *positionWriter) notify() { task.Notify(w.changed) }

// run writes the file when something has changed, but not more often than the
// interval says, until stop is closed.
func (w *positionWriter) run(stop <-chan struct{}) {
	check := time.NewTicker(w.interval)
	defer check.Stop()
	for {
		select {
		case <-stop:
			w.mu.Lock()
			w.stopped = true
			w.mu.Unlock()
			w.write()
			return
		case <-w.changed:
		case <-check.C:
			if !w.deleted() {
				continue
			}
		}
		begun := time.Now()
		if !w.write() {
			continue
		}
		task.WaitAtMost(stop, max(w.interval, fileio.RestAfter(time.Since(begun))))
	}
}

// write writes the file if it would change. It is false until open is called.
func (w *positionWriter) write() bool {
	w.writing.Lock()
	defer w.writing.Unlock()
	w.mu.Lock()
	if !w.opened {
		w.mu.Unlock()
		return false
	}
	version := w.version
	all := make([]position, 0, len(w.files))
	for _, e := range w.files {
		if e.listed {
			all = append(all, e.position)
		}
	}
	w.mu.Unlock()
	for i := range all {
		all[i].Path = asFlumeSpells(all[i].Path, w.groups)
	}
	slices.SortFunc(all, func(x, y position) int { return strings.Compare(x.Path, y.Path) })
	w.replace(appendPositions(nil, all))
	w.mu.Lock()
	w.written = version
	w.mu.Unlock()
	return true
}

// deleted reports whether the file was deleted or emptied since it was last written.
func (w *positionWriter) deleted() bool {
	w.writing.Lock()
	defer w.writing.Unlock()
	return w.text != nil && missingOrEmpty(w.path)
}

func missingOrEmpty(path string) bool {
	info, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0
}

func (w *positionWriter) replace(text []byte) {
	if w.text != nil && missingOrEmpty(w.path) {
		w.log.Warn("position file was deleted or emptied while the source ran; writing it again; to read logs again, stop the agent first", "file", w.path)
		w.text = nil
		w.saveReceipt("") // in case it cannot be written
	}
	if bytes.Equal(text, w.text) {
		return
	}
	err := w.wrote.Write(w.path, text)
	switch {
	case err == nil:
		w.text, w.failing = text, false
		w.saveReceipt(w.wrote.Newest())
	case !w.failing:
		w.failing = true
		w.log.Error("cannot write position file; sluice's checkpoints are not affected, but Flume could not resume from it", "err", err)
	}
}

// saveReceipt notes the hash of the text that was written, or "" for a file that is missing.
func (w *positionWriter) saveReceipt(hash string) {
	w.receipt.Hash = hash
	w.receipt.Written = hash != ""
	w.receipt.Ignored = false
	w.receipt.Dir = markDir(filepath.Dir(w.path))
	if err := saveStateUnsynced(w.receiptPath, w.receipt); err != nil {
		w.log.Debug("cannot note that the position file was written", "err", err)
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
