package hdfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
)

// Hadoop before 2.7 has no truncate. This file does without it.

func noSuchMethod(err error) bool { return thrown(err).Class == "RpcNoSuchMethodException" }

// truncateByCopy replaces a closed file with a copy of its first bytes, by one rename. After a
// crash the next attempt removes the partial copy. A file of which nothing stays is removed.
func (c *Client) truncateByCopy(ctx context.Context, name string, size int64) error {
	if size == 0 {
		return c.Remove(ctx, name)
	}
	original, err := c.Stat(ctx, name)
	if err != nil {
		return err
	}
	scratch := path.Join(path.Dir(name), fmt.Sprintf(".sluice-truncate-%d", original.ID))
	if err := c.Remove(ctx, scratch); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	w, err := c.Create(ctx, scratch)
	if err != nil {
		return err
	}
	if err := errors.Join(c.copyTo(ctx, w, name, size), w.Close(ctx)); err != nil {
		return err
	}
	// A node that was replaced may be at the same file.
	for name, id := range map[string]uint64{name: original.ID, scratch: w.ID()} {
		if info, err := c.Stat(ctx, name); err != nil || info.ID != id {
			return errors.Join(pathError("truncate", name, errors.New("it was replaced or removed meanwhile")), err)
		}
	}
	return c.RenameOver(ctx, scratch, name)
}

// copyTo makes the first size bytes of a file durable in w.
func (c *Client) copyTo(ctx context.Context, w *Writer, name string, size int64) error {
	r, err := c.Open(ctx, name, 0)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	buf := make([]byte, packetSize)
	for left := size; left > 0; left -= int64(len(buf)) {
		buf = buf[:min(left, int64(len(buf)))]
		if _, err := io.ReadFull(r, buf); err != nil {
			return err
		}
		if err := w.Write(ctx, buf); err != nil {
			return err
		}
	}
	return w.Sync(ctx, size)
}

// holderByCreate is HolderOf. A create checks the lease on an open file before it refuses the name.
func (c *Client) holderByCreate(ctx context.Context, name string) (Holder, error) {
	if closed, err := c.IsClosed(ctx, name); closed || err != nil {
		return Nobody, err
	}
	w, err := c.Create(ctx, name)
	if err == nil { // it has just been renamed or removed
		return Nobody, errors.Join(w.Close(ctx), c.Remove(ctx, name), fs.ErrNotExist)
	}
	return holderIn(err)
}
