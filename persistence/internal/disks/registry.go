package disks

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/storedir"
)

// registry is the main directory's list of its data disks.
type registry struct {
	// ID is not the store's, which a restore keeps: the old disks do not belong to a restored store.
	ID    string  `json:"id"`
	Main  string  `json:"main"`
	Last  uint32  `json:"last"` // the highest number given out
	Disks []entry `json:"disks"`
}

type entry struct {
	Number   uint32 `json:"number"`
	Path     string `json:"path"`
	Stamps   stamps `json:"stamps"`
	Draining bool   `json:"draining,omitempty"`
	// AbsentSince is the main disk's last transaction before it went on without writing to this disk.
	// A disk that has recorded a later one has run with a newer main disk.
	AbsentSince uint64 `json:"absentSince,omitempty"`
}

// replacedSuffix follows the former path of a disk that has left it to another one.
const replacedSuffix = ".replaced-"

func (e entry) wasReplaced() bool {
	return strings.HasSuffix(e.Path, fmt.Sprint(replacedSuffix, e.Number))
}

func (r registry) find(number uint32) (entry, bool) {
	for _, e := range r.Disks {
		if e.Number == number {
			return e, true
		}
	}
	return entry{}, false
}

// stamps are what a disk's marker may say. Each run that writes to the disk gives it a new random stamp,
// and lists both the old and the new one meanwhile. Any other shows that the disk is an old copy.
type stamps []string

// marker is a data disk's own record of what it is.
type marker struct {
	Registry string `json:"registry"`
	Main     string `json:"main"`
	Number   uint32 `json:"number"`
	Stamp    string `json:"stamp"`
	// Owner is Env.Owner of the main directory; "" is unknown.
	Owner string `json:"owner,omitempty"`
}

// registryNames are written in this order, and the first whole one counts.
var registryNames = []string{"list", "list.copy"}

var errNoRegistry = errors.New("missing, and segments are on data disks")

// loadRegistry does not take a store that has lost its list for one without data disks.
func (s *Set) loadRegistry() (err error) {
	if s.registry, err = readRegistry(s.Main); err != nil || s.registry.ID != "" {
		return err
	}
	if links, _ := s.Links(); len(links) > 0 { // opening the logs reports the error
		return fmt.Errorf("%s is %w", filepath.Join(s.Main, Folder, registryNames[0]), errNoRegistry)
	}
	return nil
}

// readRegistry returns the zero registry for a store that never had a data disk.
func readRegistry(main string) (r registry, err error) {
	for _, name := range registryNames {
		failed := storedir.ReadLine(filepath.Join(main, Folder, name), &r)
		if failed == nil {
			return r, nil
		}
		if !errors.Is(failed, fs.ErrNotExist) {
			err = failed
		}
	}
	return r, err
}

// save writes the registry as the disks are now.
func (s *Set) save() error {
	s.saving.Lock()
	defer s.saving.Unlock()
	s.registry.Disks = s.entries()
	for _, name := range registryNames {
		if err := writeLine(filepath.Join(s.Main, Folder, name), s.registry); err != nil {
			return fmt.Errorf("save the list of disks: %w", err)
		}
	}
	return nil
}

func (s *Set) entries() (all []entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.all {
		if !d.registered {
			continue
		}
		e := entry{Number: d.Number, Path: d.Path, Stamps: d.stamps, Draining: d.draining, AbsentSince: d.absentSince}
		if d.replaced && !e.wasReplaced() {
			e.Path += fmt.Sprint(replacedSuffix, d.Number)
		}
		all = append(all, e)
	}
	return all
}

// writeLine writes what storedir.ReadLine reads.
func writeLine(path string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return durable.File{Path: path, Temp: path + ".new"}.Replace([]byte(checksum.Line(string(text))))
}
