package datadir

import (
	"os"
	"path/filepath"
	"slices"
)

// RemoveLeftovers deletes from dir, which is Badger's or a copy of it, the files that the clean stop has not
// listed. A copy in two passes leaves them, and Badger would replay an old memtable's log, which brings
// deleted keys back. The caller has made sure that there was no start since that stop.
func (dd *Dir) RemoveLeftovers(dir string) error {
	b, _ := os.ReadFile(filepath.Join(dd.Path, "sums")) // CheckSums reports the error
	listed, ok := parseSums(b)
	if _, hasBadger := listed[filepath.Join("badger", "MANIFEST")]; !ok || !hasBadger { // sums follows no symbolic link
		return nil
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		_, known := listed[filepath.Join("badger", f.Name())]
		if known || !f.Type().IsRegular() || !slices.Contains([]string{".mem", ".vlog", ".sst"}, filepath.Ext(f.Name())) {
			continue
		}
		if err := os.Remove(filepath.Join(dir, f.Name())); err != nil {
			return err
		}
	}
	return nil
}
