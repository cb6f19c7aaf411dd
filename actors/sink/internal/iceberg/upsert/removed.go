package upsert

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
)

// Removed is what a table remembers of the keys that it no longer has, so that an older change
// which comes late does not bring one back. It is a table property; persistence/FORMAT.md describes it.
type Removed struct {
	// Truncations has the latest of each source table.
	Truncations map[string]rows.Order `json:"truncations,omitempty"`
	// Truncation is one that applies to the rows of every source table. The sink keeps it, and adds none.
	Truncation *rows.Order `json:"truncation,omitempty"`
	// LastMove has the highest time and position of the moves that have carried unchanged values.
	// A change after it concerns only the row of its own key.
	LastMove *rows.Order `json:"lastMove,omitempty"`
	// Lists have the latest deletions, oldest first.
	Lists []keyList `json:"lists,omitempty"`
	// ForgottenMs is the highest timestamp of the deletions that Lists no longer have, and of the forgotten Truncations.
	ForgottenMs int64 `json:"forgottenMs,omitempty"`
	// Moves has the latest changes of keys, with the rows of the old keys.
	Moves movesFile `json:"moves,omitzero"`
	// Lacking has the keys of up to maxLacking rows with placeholders that wait for no move.
	Lacking []Key `json:"lacking,omitempty"`
}

// keyList is a file in the table's metadata directory with deletions, oldest first.
type keyList struct {
	Name  string `json:"name"`
	Count int64  `json:"count"`
	End   int64  `json:"end"` // the number of all deletions up to its last
	// LatestMs is the highest timestamp of its deletions.
	LatestMs int64 `json:"latestMs,omitempty"`
}

const (
	// rememberedDeletions is how many a table remembers at least.
	rememberedDeletions = 1_000_000
	// heldDeletions is how many it remembers at most, while it reads records that are older than they.
	heldDeletions = 50_000_000
	// maxListDeletions bounds a merged list, at about 10 MB.
	maxListDeletions = 250_000
)

// ParseRemoved reads a table property, which may be missing.
func ParseRemoved(text string) (r Removed, _ error) {
	if text == "" {
		return r, nil
	}
	err := json.Unmarshal([]byte(text), &r)
	if err != nil || slices.ContainsFunc(r.Lists, func(l keyList) bool { return l.Name != path.Base(l.Name) }) || strings.Contains(r.Moves.Name, "/") {
		return r, errors.New("it is damaged; remove it, which forgets which keys were deleted")
	}
	return r, nil
}

func (r Removed) String() string {
	text, _ := json.Marshal(r) // it always encodes
	return string(text)
}

// total counts all deletions ever.
func (r Removed) total() int64 {
	if len(r.Lists) == 0 {
		return 0
	}
	return r.Lists[len(r.Lists)-1].End
}

// listed counts the deletions that r remembers.
func (r Removed) listed() int64 {
	if len(r.Lists) == 0 {
		return 0
	}
	return r.total() - (r.Lists[0].End - r.Lists[0].Count)
}

// Forgotten returns ForgottenMs, or the higher timestamp of a list that another engine has deleted.
func (r Removed) Forgotten(ctx context.Context, t *catalog.Table) (ms int64, _ error) {
	for _, l := range slices.Backward(r.Lists) {
		if l.LatestMs <= r.ForgottenMs {
			continue
		}
		_, err := t.Files.ReadAll(ctx, l.location(t))
		if errors.Is(err, fs.ErrNotExist) {
			r.ForgottenMs = l.LatestMs
		} else if err != nil {
			return 0, fmt.Errorf("read the deleted keys: %w", err)
		}
	}
	return r.ForgottenMs, nil
}

// Without returns the locations of the files that r has and other has not.
func (r Removed) Without(t *catalog.Table, other Removed) (locations []string) {
	for _, l := range r.Lists {
		if !slices.Contains(other.Lists, l) {
			locations = append(locations, l.location(t))
		}
	}
	if r.Moves.Name != "" && r.Moves != other.Moves {
		locations = append(locations, r.Moves.location(t))
	}
	return locations
}

func (l keyList) location(t *catalog.Table) string { return t.Location + "/metadata/" + l.Name }

// planLists says what becomes of lists when count deletions follow: some stay, the last ones
// are merged with the new deletions, and the first may be forgotten. Sizes double, so there are few.
//
// oldestMs is the lowest timestamp of the commit. A partition that lags so far can still have the rows
// that later deletions have removed, if their keys have moved when the topic grew.
func planLists(lists []keyList, count, oldestMs int64) (forgotten, kept, merged []keyList) {
	end := len(lists)
	for end > 0 && lists[end-1].Count <= 2*count && lists[end-1].Count+count <= maxListDeletions {
		end--
		count += lists[end].Count
	}
	start, needed := end, slices.IndexFunc(lists, func(l keyList) bool { return l.LatestMs >= oldestMs })
	for start > 0 && (count < rememberedDeletions || needed >= 0 && start > needed && count < heldDeletions) {
		start--
		count += lists[start].Count
	}
	return lists[:start], slices.Clone(lists[start:end]), lists[end:]
}

// deletion is an item of a keyList.
type deletion struct {
	key   Key
	order rows.Order
}

// with writes a list that ends with deletions, and returns r with it.
func (r Removed) with(ctx context.Context, t *catalog.Table, names datafile.Namer, deletions []deletion, oldestMs int64) (Removed, error) {
	forgotten, kept, merged := planLists(r.Lists, int64(len(deletions)), oldestMs)
	for _, l := range forgotten {
		r.ForgottenMs = max(r.ForgottenMs, l.LatestMs)
	}
	var content []byte
	list := keyList{End: r.total() + int64(len(deletions))}
	add := func(d deletion) error {
		content = appendOrder(append(content, d.key[:]...), d.order)
		list.Count++
		list.LatestMs = max(list.LatestMs, d.order.TimestampMs)
		return nil
	}
	for _, old := range merged {
		err := old.read(ctx, t, 0, add)
		if errors.Is(err, fs.ErrNotExist) { // see View.followRemoved
			r.ForgottenMs = max(r.ForgottenMs, old.LatestMs)
		} else if err != nil {
			return r, err
		}
	}
	for _, d := range deletions {
		_ = add(d)
	}
	location := names.Metadata(".keys")
	list.Name = path.Base(location)
	r.Lists = append(kept, list)
	return r, t.Files.Create(ctx, location, io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content))))
}

// read visits the deletions of l that follow the first `after` of all deletions.
func (l keyList) read(ctx context.Context, t *catalog.Table, after int64, visit func(deletion) error) error {
	content, err := t.Files.ReadAll(ctx, l.location(t))
	if err != nil {
		return fmt.Errorf("read the deleted keys: %w", err)
	}
	for number := l.End - l.Count; number < l.End; number++ {
		var d deletion
		var ok bool
		d.order, content, ok = cutOrder(content[copy(d.key[:], content):])
		if !ok {
			return fmt.Errorf("%s ends early; delete it, which forgets which keys were deleted", l.location(t))
		}
		if number >= after {
			if err := visit(d); err != nil {
				return err
			}
		}
	}
	return nil
}
