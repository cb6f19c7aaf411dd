package fileio

import (
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/actors/source/api"
)

// Tally builds a FileList of any number of files, in memory for twice its Limit.
type Tally struct {
	Limit int
	list  api.FileList
}

// Add counts a file.
func (t *Tally) Add(f api.FileProgress) {
	t.list.Count++
	t.list.UnreadBytes += f.UnreadBytes
	if t.Limit <= 0 {
		return
	}
	t.list.Files = append(t.list.Files, f)
	if len(t.list.Files) >= 2*t.Limit {
		t.trim()
	}
}

// List returns what was added.
func (t *Tally) List() api.FileList {
	t.trim()
	return t.list
}

func (t *Tally) trim() {
	files := t.list.Files
	slices.SortFunc(files, func(a, b api.FileProgress) int {
		return cmp.Or(cmp.Compare(b.UnreadBytes, a.UnreadBytes), b.Modified.Compare(a.Modified), cmp.Compare(a.Path, b.Path))
	})
	t.list.Files = files[:min(len(files), max(t.Limit, 0))]
}
