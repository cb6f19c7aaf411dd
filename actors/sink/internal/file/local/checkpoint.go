package local

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// attributeMax is Linux's limit. That of ext4 is 4 KiB, for all attributes of a directory.
const attributeMax = 64 << 10

// Checkpoint implements file.Checkpointer.
func (b *backend) Checkpoint(name string) checkpoint.Store {
	return &checkpointAttribute{pack: compression.Deflate.Dedicated(), backend: b, name: "user.sluice." + name, files: checkpoint.NewFiles(checkpointFS{b}, "/", name)}
}

// checkpointAttribute is an extended attribute of the lake's directory, which no reader of files
// sees. Where that cannot be written, the checkpoint moves to files for good.
type checkpointAttribute struct {
	backend *backend
	name    string
	files   *checkpoint.Files
	pack    compression.AppendFunc
	// Of the last Header:
	inFiles bool
	header  string
	packed  []byte
}

func (c *checkpointAttribute) String() string {
	if c.inFiles {
		return path.Join(c.backend.Dir, c.files.String())
	}
	return c.name + " (an extended attribute of " + c.backend.Dir + ")"
}

func (c *checkpointAttribute) Header(ctx context.Context) (_ string, err error) {
	c.header, err = c.files.Header(ctx)
	if c.inFiles = c.header != "" || err != nil; c.inFiles {
		return c.header, err
	}
	value := make([]byte, attributeMax)
	n, err := unix.Getxattr(c.backend.Dir, c.name, value)
	switch {
	case errors.Is(err, errNoAttribute), errors.Is(err, errors.ErrUnsupported), errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err != nil:
		return "", err
	}
	c.header, c.packed = checkpoint.Split(value[:n])
	return c.header, nil
}

func (c *checkpointAttribute) Body(ctx context.Context) ([]byte, error) {
	if c.inFiles {
		return c.files.Body(ctx)
	}
	return checkpoint.Read(compression.NewStdDeflateReader(bytes.NewReader(c.packed)))
}

func (c *checkpointAttribute) Replace(ctx context.Context, header string, body []byte) error {
	root, err := c.backend.ownRoot()
	if err != nil {
		return err
	}
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // which unlocks it
	awaitLock(ctx, dir)
	before := c.header
	if now, err := c.Header(ctx); err != nil || now != before {
		return cmp.Or(err, checkpoint.ErrConflict)
	}
	if !c.inFiles && unix.Fsetxattr(int(dir.Fd()), c.name, checkpoint.Join(header, c.pack(nil, body)), 0) == nil {
		return dir.Sync()
	}
	if err := c.files.Replace(ctx, header, body); err != nil {
		return err
	}
	_ = unix.Fremovexattr(int(dir.Fd()), c.name) // the files count first
	return nil
}

// lockWait is when the holder of the lock counts as frozen.
const lockWait = time.Second

var lockRetry = backoff.Policy{Min: time.Millisecond, Max: 20 * time.Millisecond}

// awaitLock may return without the lock: not every file system has locks.
func awaitLock(ctx context.Context, dir *os.File) {
	ctx, cancel := context.WithTimeout(ctx, lockWait)
	defer cancel()
	_ = backoff.Retry(ctx, lockRetry.Forever().On(errLocked), func() error { return lockFile(dir) })
}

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
