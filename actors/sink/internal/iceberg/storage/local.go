package storage

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/internal/durable"
)

// localStore is the node's file system. The umask decides who may read the tables.
type localStore struct{}

func (localStore) create(_ context.Context, path string, content *io.SectionReader) error {
	if err := writeFile(path, content); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

func writeFile(path string, content io.Reader) error {
	f, err := os.Create(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := durable.MakeDir(filepath.Dir(path), 0o777); err != nil {
			return err
		}
		f, err = os.Create(path)
	}
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Sync(), f.Close())
}

func (localStore) publish(_ context.Context, path string, content []byte, replace bool) error {
	dir := filepath.Dir(path)
	temp := filepath.Join(dir, TempName())
	err := writeFile(temp, bytes.NewReader(content))
	if err == nil && replace {
		removeChecksum(path)
		err = os.Rename(temp, path)
	} else if err == nil {
		err = os.Link(temp, path)
	}
	_ = os.Remove(temp) // or else maintenance does
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := durable.SyncDir(dir); err != nil {
		return err
	}
	return err
}

// removeChecksum removes the file that Hadoop keeps beside a local one. Spark refuses content that does not match it.
func removeChecksum(path string) {
	dir, name := filepath.Split(path)
	_ = os.Remove(dir + "." + name + ".crc")
}

func (localStore) read(_ context.Context, path string, offset, length int64) (io.ReadCloser, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(f, offset, length), f}, nil
}

func (localStore) list(ctx context.Context, dir string, visit func(name string) error) error {
	const pageSize = 1000
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }()
	for ctx.Err() == nil {
		entries, err := d.ReadDir(pageSize)
		if err == io.EOF {
			return nil
		}
		for _, entry := range entries {
			if err == nil && !entry.IsDir() {
				err = visit(entry.Name())
			}
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (localStore) remove(_ context.Context, path string) error {
	removeChecksum(path)
	return os.Remove(path)
}
