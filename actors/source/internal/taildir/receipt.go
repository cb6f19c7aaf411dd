package taildir

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

const (
	receiptFile = "taildir-receipt.json"
	// dirMarker is an empty file whose time identifies a directory that has no creation time.
	dirMarker = ".sluice-directory"
)

// receipt is the position file as the source last found or left it. It is saved after
// the file, so it may lag but never claims a write that did not happen.
type receipt struct {
	Path    string `json:"path"`              // absolute; "" if there is no receipt
	Setting string `json:"setting,omitempty"` // positionFile, if the operator chose it
	Source  string `json:"source"`            // AGENT.SOURCE: a rename often changes Setting too, and must repeat nothing
	Dir     string `json:"dir,omitempty"`     // see dirIdentity
	Hash    string `json:"hash,omitempty"`    // of the text; "" if the file was missing
	Written bool   `json:"written,omitempty"` // by the source
	Ignored bool   `json:"ignored,omitempty"` // its entries do not count
	Shared  bool   `json:"shared,omitempty"`  // another source has written to Path
}

// dirIdentity tells dir from a directory that replaces it, as in a new container. It is "" if
// unknown. Device numbers are left out, since they change at a reboot.
func dirIdentity(dir string) string {
	if identity := fileio.DirIdentity(dir); identity != "" {
		return identity
	}
	if marker, err := os.Stat(filepath.Join(dir, dirMarker)); err == nil {
		return fmt.Sprint(marker.ModTime().UnixNano())
	}
	return ""
}

// markDir is dirIdentity, and gives dir an identity if it has none.
func markDir(dir string) string {
	if id := dirIdentity(dir); id != "" {
		return id
	}
	_ = os.WriteFile(filepath.Join(dir, dirMarker), nil, 0o644) // or it stays unknown
	return dirIdentity(dir)
}

func birthAt(path string) int64 {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	return birth(f)
}
