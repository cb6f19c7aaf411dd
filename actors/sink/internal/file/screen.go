package file

import (
	"context"
	"path"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/persistence/record"
)

// Screener is a Backend that learns only at Publish that its store refuses a name, when the
// events are no longer there to be dead letters. So the sink asks before it stages a file.
type Screener interface {
	// Screen returns for each name below Location.Dir why the store refuses it for good, or
	// nil. An error says that nothing can be written now.
	Screen(ctx context.Context, names []string) (refusals []error, err error)
}

// ProbeName stands for the number in the names that are screened.
const ProbeName = ".sluice-probe"

// screen cancels the new files of the staged batch whose names the store refuses.
func (h *hdfs) screen(ctx context.Context) error {
	screener, ok := h.files.backend.(Screener)
	if !ok || !h.at.Varies {
		return nil
	}
	fresh := h.files.uncreated()
	if len(fresh) == 0 {
		return nil
	}
	var names []string
	index := map[*bucket]int{}
	for _, f := range fresh {
		if _, listed := index[f.bucket]; !listed {
			index[f.bucket], names = len(names), append(names, below(f.bucket.folder, f.bucket.prefix+ProbeName+h.suffix))
		}
	}
	refusals, err := screener.Screen(ctx, names)
	if err != nil {
		return err
	}
	for b, i := range index {
		if refusals[i] != nil && h.takesAllNewEvents(b) {
			return refusals[i]
		}
	}
	for _, f := range fresh {
		if f.refusal = refusals[index[f.bucket]]; f.refusal == nil {
			continue
		}
		if f.cancel(); f.bucket.file == f {
			h.drop(f.bucket)
		}
	}
	return nil
}

// takesAllNewEvents reports whether only the time chooses folders, and b's is that of the present.
// Its refusal is an outage: no other events would flow.
func (h *hdfs) takesAllNewEvents(b *bucket) bool {
	if h.namesHaveHeaders() || h.timeField != "" {
		return false
	}
	return h.expand(h.latePath, h.latePrefix, nil, 0, h.wall) == nil && strings.HasPrefix(string(h.key), b.folder+"\x00")
}

// deadLetterRefused sets aside the records of the files that screen has cancelled.
func (h *hdfs) deadLetterRefused(batch *api.Batch) {
	n := 0
	_ = batch.Each(func(s *record.Slab, i int) error {
		if f := h.placed[n]; f != nil && f.refusal != nil {
			h.env.DeadLetter(s, i, "refused", f.refusal.Error())
		}
		n++
		return nil
	})
}

// FolderCheck tries a folder below Location.Dir, which need not exist. A refusal is an obstacle
// that no retry removes, such as a permission or a file in the folder's place; err is any other.
type FolderCheck func(ctx context.Context, folder string) (refusal, err error)

// ScreenFolders is Screen for a store with directories. While Location.Dir is refused and none
// of the folders works, that is an outage.
func ScreenFolders(ctx context.Context, at Location, names []string, atOnce int, check FolderCheck) ([]error, error) {
	refusals := make([]error, len(names))
	err := each(len(names), atOnce, func(i int) (err error) {
		name := names[i]
		if at.inHDFS() {
			name = legalInHDFS(name)
		}
		refusals[i], err = check(ctx, path.Dir(name))
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, refusal := range refusals {
		if refusal == nil {
			return refusals, nil
		}
	}
	refusal, err := check(ctx, ".")
	if err == nil {
		err = refusal
	}
	return refusals, err
}
