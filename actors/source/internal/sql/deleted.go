package sql

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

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
