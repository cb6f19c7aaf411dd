package datadir

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/backup"
)

// filesAndDir splits the arguments of a restore. dir is "" if all are files.
func filesAndDir(args []string) (files []string, dir string) {
	last := len(args) - 1
	if last == 0 || isRegular(args[last]) {
		return args, ""
	}
	return args[:last], args[last]
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// newestBackup chooses among backups of one data directory.
func newestBackup(files []string) (newest string, older []string, err error) {
	if len(files) == 1 {
		return files[0], nil, nil
	}
	headers := map[string]backup.Summary{}
	for _, file := range files {
		if headers[file], err = readHeader(file); err != nil {
			return "", nil, backupError("restore "+file, err)
		}
		if headers[file].Store != headers[files[0]].Store {
			return "", nil, &cli.UsageError{Err: fmt.Errorf("%s and %s are backups of different data directories: restore each node from its own", files[0], file)}
		}
	}
	newest = slices.MaxFunc(files, func(a, b string) int { return headers[a].Taken.Compare(headers[b].Taken) })
	return newest, slices.DeleteFunc(slices.Clone(files), func(file string) bool { return file == newest }), nil
}

func readHeader(file string) (backup.Summary, error) {
	if !isRegular(file) {
		return backup.Summary{}, errors.New("no such file; a pipe can only be restored alone")
	}
	f, err := os.Open(file)
	if err != nil {
		return backup.Summary{}, err
	}
	defer func() { _ = f.Close() }() // read only
	return backup.Describe(f)
}
