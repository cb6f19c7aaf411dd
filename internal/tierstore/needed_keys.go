package tierstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/sluicehq/sluice/internal/durable"
)

// neededKeysFile, in a node's data directory, has the ids of the keys that the catalog needs, one a line.
const neededKeysFile = "tier-keys"

// WriteNeededKeys records in a data directory which keys its cluster's catalog needs.
func WriteNeededKeys(dir string, ids []string) error {
	if was, err := NeededKeys(dir); err == nil && slices.Equal(was, ids) {
		return nil
	}
	name := filepath.Join(dir, neededKeysFile)
	return durable.File{Path: name, Temp: name + ".tmp"}.Replace([]byte(strings.Join(ids, "\n") + "\n"))
}

// NeededKeys reads what WriteNeededKeys has recorded.
func NeededKeys(dir string) ([]string, error) {
	text, err := os.ReadFile(filepath.Join(dir, neededKeysFile))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	return strings.Fields(string(text)), err
}
