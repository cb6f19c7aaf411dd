package file

import (
	"context"
	"path"
)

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
