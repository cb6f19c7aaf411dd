package storedir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
)

// Exists reports whether dir holds a store that was ever written to.
func Exists(dir string) bool {
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	if has("badger/MANIFEST") || has("format") && has("sums") { // a copy may have got no further
		return true
	}
	logs, _ := os.ReadDir(filepath.Join(dir, "segments"))
	return len(logs) > 0
}

// DiskMarker is the file in which a data disk says whose it is. Package disks of persistence writes it.
const DiskMarker = "disk.id"

// MainOf returns the main directory of the store to which the data disk in dir belongs.
func MainOf(dir string) (main string, ok bool) {
	var marker struct {
		Main string `json:"main"`
	}
	err := ReadLine(filepath.Join(dir, DiskMarker), &marker)
	return marker.Main, err == nil
}

// ErrCorrupt says that a file fails its checksum.
var ErrCorrupt = errors.New("corrupt")

// ReadLine decodes a file that has one line of JSON with its checksum, such as the DiskMarker.
func ReadLine(path string, value any) error {
	line, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	text := line[:max(strings.LastIndexByte(string(line), ' '), 0)]
	if checksum.Line(string(text)) != string(line) {
		return fmt.Errorf("%s is %w", path, ErrCorrupt)
	}
	return json.Unmarshal(text, value)
}
