package local

import (
	"errors"
	"io/fs"
	"os"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

func (b *backend) Recover(rec file.Record) (file.Recovered, error) {
	root, err := b.rootOf(rec.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return file.Recovered{}, nil
	}
	if err != nil {
		return file.Recovered{}, err
	}
	name, err := findFile(root, rec)
	if err != nil || name == "" {
		return file.Recovered{}, err
	}
	info, err := root.Stat(name)
	if err != nil {
		return file.Recovered{}, err
	}
	marked, hasMarks := markedLength(root, name)
	rec.Length = max(rec.Length, marked)
	if info.Size() <= rec.Length || !b.Replays || (b.Portable || rec.Renaming) && name == rec.Final {
		return file.Recovered{Path: name, Size: info.Size()}, nil
	}
	if !hasMarks && !b.Portable {
		if err := b.saveTail(root, name, rec.Length, info.Size()); err != nil {
			return file.Recovered{}, err
		}
	}
	return file.Recovered{Path: name, Size: rec.Length, Dropped: info.Size() - rec.Length}, truncate(root, name, rec.Length)
}

// findFile is the name under which the file of rec stands: its own, or its
// final one where somebody has renamed it; "" where it is gone.
func findFile(root *os.Root, rec file.Record) (string, error) {
	for _, name := range []string{rec.Path, rec.Final} {
		f, err := root.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return "", err
		}
		same, err := describes(rec, f)
		_ = f.Close()
		if err != nil {
			return "", err
		}
		if same {
			return name, nil
		}
	}
	return "", nil
}

// truncate shortens a file, durably.
func truncate(root *os.Root, name string, length int64) error {
	f, err := root.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if err = f.Truncate(length); err == nil {
		err = syncData(f)
	}
	return errors.Join(err, f.Close())
}
