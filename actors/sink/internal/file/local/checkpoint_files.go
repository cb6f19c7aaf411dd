package local

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
)

// checkpointFS is a checkpoint.FS whose root is the lake's directory, so that no link leads out of it.
type checkpointFS struct{ backend *backend }

func (c checkpointFS) List(_ context.Context, dir string) ([]string, error) {
	f, err := os.OpenInRoot(c.backend.Dir, "."+dir)
	if err != nil {
		return nil, err
	}
	names, err := f.Readdirnames(0)
	return names, errors.Join(err, f.Close())
}

func (c checkpointFS) Open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.OpenInRoot(c.backend.Dir, "."+name)
}

func (c checkpointFS) Create(_ context.Context, name string, data []byte) error {
	root, err := c.backend.ownRoot()
	if err == nil {
		err = root.MkdirAll("."+path.Dir(name), 0o755)
	}
	if err != nil {
		return err
	}
	f, err := root.OpenFile("."+name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, syncData(f), f.Close())
}

func (c checkpointFS) Rename(_ context.Context, from, to string) error {
	root, err := c.backend.ownRoot()
	if err != nil {
		return err
	}
	// Unlike a rename, a link replaces nothing. Not every file system has links.
	if err = root.Link("."+from, "."+to); err == nil {
		err = root.Remove("." + from)
	} else if !errors.Is(err, fs.ErrExist) {
		err = root.Rename("."+from, "."+to)
	}
	if err != nil {
		return err
	}
	return syncDirs([]dirEntry{{root, "." + path.Dir(to)}, {root, "."}})
}

func (c checkpointFS) Remove(_ context.Context, name string) error {
	root, err := c.backend.ownRoot()
	if err != nil {
		return err
	}
	return root.Remove("." + name)
}
