package durability

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/segment"
)

// names are those of the logs without a segment that were made since the last
// clean stop, which has left those of all logs in sums. So they can be told when
// Badger is lost.
type names struct {
	f     *os.File
	added bool // since the last sync
}

const NamesFile = "names"

// Deleted replaces the name of a deleted log, so that a repair does not bring it back.
const Deleted = ""

func openNames(dir string) (*names, error) {
	f, err := os.OpenFile(filepath.Join(dir, NamesFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	return &names{f: f}, err
}

// add begins a line of its own, since the one before may have been torn.
func (n *names) add(gid uint32, name string) error {
	n.added = true
	_, err := fmt.Fprintf(n.f, "\n%08x %q\n", gid, name)
	return err
}

func (n *names) sync() error {
	if !n.added {
		return nil
	}
	n.added = false
	return segment.Fdatasync(n.f)
}

// NewNames are the logs in the file, without their ends. A line may have been torn
// when the machine stopped; the others count all the same.
func NewNames(dd *datadir.Dir) (all []datadir.Ended, torn error) {
	b, err := os.ReadFile(filepath.Join(dd.Path, NamesFile))
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	for line := range strings.Lines(string(b)) {
		if line == "\n" {
			continue
		}
		var e datadir.Ended
		if _, err := fmt.Sscanf(line, "%08x %q", &e.GID, &e.Name); err != nil {
			torn = errors.Join(torn, fmt.Errorf("%s: %q: %w", NamesFile, line, err))
			continue
		}
		all = append(all, e)
	}
	return all, torn
}
