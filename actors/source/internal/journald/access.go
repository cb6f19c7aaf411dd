package journald

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// checkAccess fails unless there are journal files, and all are readable. journalctl succeeds
// with none or only some, and the cursor would then pass the entries of the others.
func (j *journal) checkAccess() error {
	dirs := []string{j.dir}
	if j.dir == "" {
		dirs = localDirectories()
	}
	files := 0
	for _, dir := range dirs {
		n, err := countReadable(dir, true)
		if errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("%w; add the agent's user to the group systemd-journal, and restart the agent", err)
		}
		if err != nil {
			return err
		}
		files += n
	}
	if files == 0 {
		return fmt.Errorf("no journal files in %s; check that journald runs, or set directory", strings.Join(dirs, " or "))
	}
	return nil
}

// localDirectories are those of this machine's journal.
func localDirectories() (dirs []string) {
	machine, _ := os.ReadFile("/etc/machine-id") // without it, those of all machines are checked
	for _, dir := range kinds.JournalDirectories() {
		dirs = append(dirs, filepath.Join(dir, strings.TrimSpace(string(machine))))
	}
	return dirs
}

// countReadable opens the journal files in dir. If top, it also looks where journalctl
// does: in the subdirectories that are named after a machine. Files may vanish meanwhile.
func countReadable(dir string, top bool) (files int, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return 0, unlessGone(err)
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		_, isMachine := parseID([]byte(e.Name()))
		switch extension := filepath.Ext(path); {
		case top && isMachine && !e.Type().IsRegular():
			n, err := countReadable(path, false)
			if err != nil {
				return 0, err
			}
			files += n
		case extension == ".journal" || extension == ".journal~":
			// Without O_NONBLOCK, a named pipe would block this for ever.
			f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
			if unlessGone(err) != nil {
				return 0, err
			}
			if err == nil {
				_ = f.Close() // nothing was written
				files++
			}
		}
	}
	return files, nil
}

func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
