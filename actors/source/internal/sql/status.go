package sql

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/actors/source/internal/wait"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
)

const statusBytesMax = 1 << 20

// status is the plugin's status file. The plugin keeps keys that it does not know.
type status struct {
	SourceName      string `json:",omitempty"`
	URL             string `json:",omitempty"`
	LastIndex       string
	Query           string `json:",omitempty"`
	ColumnsToSelect string `json:",omitempty"`
	Table           string `json:",omitempty"`
	// Sluice is what sluice last wrote. If its Index is not LastIndex, the plugin or a
	// person has moved the position since.
	Sluice *statusMark `json:",omitempty"`

	modified time.Time
}

type statusMark struct {
	Stream string // of the checkpoints that this file is a copy of
	Index  string
	Column string  `json:",omitempty"`
	Value  *string `json:",omitempty"` // of a table's Column; LastIndex then counts rows
	// PrimaryKey is the column of Value if no Column is configured.
	PrimaryKey string `json:",omitempty"`
}

// errDamaged is wrapped by the error for a file that is no status file.
var errDamaged = errors.New("is damaged")

// readStatus returns nil if the file is missing or empty.
func readStatus(path string) (*status, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var text []byte
	if err == nil {
		text, err = textfile.ReadRegular(path, statusBytesMax)
	}
	if err != nil {
		return nil, fmt.Errorf("read the status file: %w; check status.file.path and status.file.name", err)
	}
	if text = bytes.TrimSpace(text); len(text) == 0 {
		return nil, nil
	}
	st, ok := parseStatus(text)
	if !ok {
		return nil, fmt.Errorf(`the status file %s %w; write {"LastIndex":"POSITION"} into it, or delete it to begin at start.from`, path, errDamaged)
	}
	st.modified = info.ModTime()
	return st, nil
}

func parseStatus(text []byte) (*status, bool) {
	// Up to version 1.3.4 it is a line: URL TABLE [COLUMN] INDEX.
	switch f := strings.Fields(string(text)); {
	case !strings.HasPrefix(f[0], "jdbc:"):
	case len(f) == 3:
		return &status{URL: f[0], Table: f[1], LastIndex: f[2]}, true
	case len(f) == 4:
		return &status{URL: f[0], Table: f[1], LastIndex: "0", Sluice: &statusMark{Index: "0", Column: f[2], Value: &f[3]}}, true
	}
	var file struct {
		status
		LastIndex json.RawMessage // a person may leave out the quotes
	}
	if json.Unmarshal(text, &file) != nil {
		return nil, false
	}
	st := &file.status
	if isNumber.Match(file.LastIndex) {
		st.LastIndex = string(file.LastIndex)
		return st, true
	}
	return st, bytes.HasPrefix(file.LastIndex, []byte(`"`)) && json.Unmarshal(file.LastIndex, &st.LastIndex) == nil
}

// differsFrom names what makes st the file of another source, or returns "". Unlike the
// plugin it accepts other URL parameters and other columns: the rows are the same.
func (st *status) differsFrom(c *config, source string) string {
	u, _ := parseURL(st.URL)
	switch q := &c.query; {
	case st.SourceName != "" && st.SourceName != source:
		return "source name"
	case st.URL != "" && u.String() != c.database:
		return "database"
	case st.Query != "" && st.Query != q.text, st.Query == "" && st.Table != "" && (q.custom != nil || st.Table != q.table):
		return "table or query"
	case st.Sluice != nil && st.Sluice.Column != "" && st.Sluice.Column != q.column:
		return "incremental column"
	}
	return ""
}

// writeStatus replaces the file, in a form that the plugin accepts.
func writeStatus(c *config, source, stream string, p position, primaryKey string) error {
	q := &c.query
	st := status{SourceName: source, URL: c.urlText, LastIndex: q.index(p), Query: q.text}
	st.Sluice = &statusMark{Stream: stream, Index: st.LastIndex, Column: q.column, PrimaryKey: primaryKey}
	if q.custom == nil {
		st.Table, st.ColumnsToSelect, st.Sluice.Value = q.table, q.columns, p.Value
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(st); err != nil {
		return err
	}
	mode := fs.FileMode(0o644)
	if topologies.Redact(c.urlText) != c.urlText { // the plugin compares the whole URL
		mode = 0o600
	}
	return fileio.ReplaceFileMode(c.statusPath, text.Bytes(), mode)
}

// statusEvery is the least time between two writes of the status file while the source runs.
const statusEvery = time.Second

// statusCopier writes the newest settled checkpoint, without holding up those that follow.
type statusCopier struct {
	write func(api.Checkpoint) error
	wake  chan struct{}

	mu      sync.Mutex
	pending *api.Checkpoint
	stopped bool
}

func (c *statusCopier) set(at api.Checkpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped { // checkpoints also settle after Run has returned
		_ = c.write(at) // it reports its own error
		return
	}
	c.pending = &at
	c.signal()
}

func (c *statusCopier) signal() { task.Notify(c.wake) }

// start copies until ctx ends or stop is called; stop writes what is left.
func (c *statusCopier) start(ctx context.Context) (stop func()) {
	stopCopying := wait.Background(ctx, func(ctx context.Context) {
		for ok := true; ok; ok = backoff.Sleep(ctx, statusEvery) {
			if task.Wait(ctx, c.wake) == nil {
				c.flush()
			}
		}
	})
	return func() {
		stopCopying()
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.stopped = true; c.pending != nil {
			_ = c.write(*c.pending)
		}
	}
}

func (c *statusCopier) flush() {
	c.mu.Lock()
	at := c.pending
	c.mu.Unlock()
	if at == nil {
		return
	}
	if c.write(*at) != nil {
		c.signal()
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending == at {
		c.pending = nil
	}
}

// setAsideWindow is how long a backup explains a missing status file.
const setAsideWindow = time.Minute

// statusPresence leaves out the file's name: with a new one the plugin starts over too.
func (s *source) statusPresence() fileio.Presence {
	return fileio.NewPresence(s.env.Dir, filepath.Dir(s.statusPath), s.identity())
}

// statusMissing reports whether there is a position, and the status file is missing or empty.
func (s *source) statusMissing() bool {
	if s.statusPath == "" || len(s.streams()) == 0 {
		return false
	}
	st, err := readStatus(s.statusPath)
	return st == nil && err == nil
}

// statusDeleted reports whether the operator has removed the status file.
func (s *source) statusDeleted() bool {
	return s.statusMissing() && s.statusPresence().Noted() && !s.justSetAside()
}

// justSetAside reports whether another source with the same status file has renamed it.
func (s *source) justSetAside() bool {
	entries, _ := os.ReadDir(filepath.Dir(s.statusPath))
	for _, e := range entries {
		stamp, isBackup := strings.CutPrefix(e.Name(), filepath.Base(s.statusPath)+".bak.")
		if ms, err := strconv.ParseInt(stamp, 10, 64); isBackup && err == nil && time.Since(time.UnixMilli(ms)) < setAsideWindow {
			return true
		}
	}
	return false
}

// renewDeletedStatus writes start.from into a deleted status file, as the plugin does. That is
// then taken over like any edit, once, whenever the process crashes.
func (s *source) renewDeletedStatus() error {
	switch {
	case s.statusPath == "":
		return s.statusPresence().Clear()
	case s.statusDeleted():
		s.env.Log.Warn("the status file was deleted or has a new name; starting again at start.from", "file", s.statusPath)
		if err := writeStatus(&s.config, s.statusName(), "", s.start, ""); err != nil {
			return fmt.Errorf("%w; correct status.file.path", err)
		}
	case s.statusMissing():
		s.env.Log.Warn("the status file is missing, but its directory may be a new one; resuming at sluice's checkpoint. To read again, use sluice source rewind",
			"file", s.statusPath)
	}
	return nil
}
