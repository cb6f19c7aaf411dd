package journald

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// readableFiles fails unless there are journal files, and all are readable. journalctl succeeds
// with none or only some, and the cursor would then pass the entries of the others.
func (j *journal) readableFiles() (files []string, err error) {
	dirs := []string{j.dir}
	if j.dir == "" {
		dirs = localDirectories()
	}
	for _, dir := range dirs {
		found, err := listReadable(dir, true)
		if errors.Is(err, fs.ErrPermission) {
			return nil, fmt.Errorf("%w; add the agent's user to the group systemd-journal, and restart the agent", err)
		}
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("no journal files in %s; check that journald runs, or set directory", strings.Join(dirs, " or "))
	}
	return files, nil
}

// checkOneMachine fails if the files of two machines have been written since then. journalctl
// merges them by time, and silently skips an entry that arrives after a newer one of the other.
func checkOneMachine(files []string, since time.Time) error {
	var first string
	for _, path := range files {
		machine := machineOf(path)
		if machine == "" || machine == first {
			continue
		}
		if info, err := os.Stat(path); err != nil || !info.ModTime().After(since) {
			continue
		}
		if first != "" {
			return fmt.Errorf("several machines write this journal, such as %s and %s, so entries that arrive late are skipped; "+
				"use a source and a directory for each, or SplitMode=none in journal-remote.conf", first, machine)
		}
		first = machine
	}
	return nil
}

// machineOf names the writer of MACHINE-ID/system.journal or remote-HOST.journal. It is empty for
// archived files, and where the path does not tell.
func machineOf(path string) string {
	dir, name := filepath.Base(filepath.Dir(path)), filepath.Base(path)
	if strings.Contains(name, "@") {
		return ""
	}
	if host, remote := strings.CutPrefix(name, "remote-"); remote {
		return strings.TrimSuffix(host, ".journal")
	}
	if _, isMachine := parseID([]byte(dir)); isMachine {
		return dir
	}
	return ""
}

// localDirectories returns the directories of this machine's journal.
func localDirectories() (dirs []string) {
	machine, _ := os.ReadFile("/etc/machine-id") // without it, those of all machines are checked
	for _, dir := range kinds.JournalDirectories() {
		dirs = append(dirs, filepath.Join(dir, strings.TrimSpace(string(machine))))
	}
	return dirs
}

// listReadable opens the journal files in dir. If top, it also looks where journalctl
// does: in the subdirectories that are named after a machine. Files may vanish meanwhile.
func listReadable(dir string, top bool) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, unlessGone(err)
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		_, isMachine := parseID([]byte(e.Name()))
		switch extension := filepath.Ext(path); {
		case top && isMachine && !e.Type().IsRegular():
			found, err := listReadable(path, false)
			if err != nil {
				return nil, err
			}
			files = append(files, found...)
		case extension == ".journal" || extension == ".journal~":
			// Without O_NONBLOCK, a named pipe would block this for ever.
			f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
			if unlessGone(err) != nil {
				return nil, err
			}
			if err == nil {
				_ = f.Close() // nothing was written
				files = append(files, path)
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
