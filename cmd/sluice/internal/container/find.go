package container

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/admin"
)

// FindNode returns the data directory of the node that runs in this container. A health
// check sees neither the node's flags nor the variables of its start script, so this
// looks for the open lock file of a store, under proc.
func FindNode(proc string) (string, error) {
	descriptors, err := filepath.Glob(filepath.Join(proc, "[0-9]*", "fd", "*"))
	if err != nil {
		return "", err
	}
	var dirs []string
	for _, descriptor := range descriptors {
		file, _ := os.Readlink(descriptor) // it may have been closed since
		dir := filepath.Dir(file)
		if filepath.Base(file) != "lock" || slices.Contains(dirs, dir) {
			continue
		}
		if _, err := os.Stat(filepath.Join(dir, admin.SocketName)); err == nil {
			dirs = append(dirs, dir)
		}
	}
	switch len(dirs) {
	case 0:
		return "", errors.New("no node of this user runs in this container yet; check its log, or name it with --server")
	case 1:
		return dirs[0], nil
	}
	return "", fmt.Errorf("several nodes run here; name one with --server: %s", strings.Join(dirs, ", "))
}
