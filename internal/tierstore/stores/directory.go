package stores

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/tierstore"
)

// directory is a store in a file system that all nodes have mounted.
type directory string

func (d directory) path(name string) string { return filepath.Join(string(d), name) }

// present tells a missing root from a missing file.
func (d directory) present() error {
	if info, err := os.Stat(string(d)); err != nil || !info.IsDir() {
		return errors.New(string(d) + " is not an accessible directory: create or mount it")
	}
	return nil
}

// mkdirAll durably creates a directory below the root.
func (d directory) mkdirAll(name string, topLevel bool) error {
	if name == "." {
		return d.present()
	}
	if _, err := os.Stat(d.path(name)); err == nil {
		return nil
	}
	if filepath.Dir(name) == "." && !topLevel {
		return errors.New(d.path(name) + " is missing: mount the volume")
	}
	if err := d.mkdirAll(filepath.Dir(name), topLevel); err != nil {
		return err
	}
	if err := os.Mkdir(d.path(name), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return durable.SyncDir(filepath.Dir(d.path(name)))
}

func (d directory) Put(_ context.Context, name string, data []byte) error {
	// Only a catalog starts an incarnation, or records could land in a bare mount point.
	if err := d.mkdirAll(filepath.Dir(name), strings.Count(name, "/") == 1); err != nil {
		return err
	}
	return durable.File{Path: d.path(name), Temp: d.path(name) + TempSuffix}.Replace(data)
}

func (d directory) Open(_ context.Context, name string, offset, _ int64) (io.ReadCloser, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, d.explain(err)
	}
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (d directory) explain(err error) error {
	if err != nil {
		if absent := d.present(); absent != nil {
			return absent
		}
	}
	return err
}

func (d directory) List(_ context.Context, dir string) (files []tierstore.File, err error) {
	entries, err := os.ReadDir(d.path(dir))
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			files = append(files, tierstore.File{Name: e.Name(), Size: info.Size(), Dir: e.IsDir()})
		} else if err = ignoreMissing(d.explain(err)); err != nil {
			return nil, err
		} else { // deleted meanwhile. Its successor may not be listed, so the caller must find it gone
			files = append(files, tierstore.File{Name: e.Name(), Dir: e.IsDir()})
		}
	}
	return files, ignoreMissing(d.explain(err))
}

func (d directory) Delete(_ context.Context, name string) error {
	return ignoreMissing(d.explain(os.Remove(d.path(name))))
}

func (directory) Close() {}
