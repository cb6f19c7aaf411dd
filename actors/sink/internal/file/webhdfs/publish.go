package webhdfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/webhdfs"
)

// maxTakenNames bounds how many existing files a rename passes over.
const maxTakenNames = 1000

// Recover does not wait for the truncation, which Publish completes: the lease of a dead
// DataNode lasts a minute, and new files are written meanwhile.
func (b *backend) Recover(rec file.Record) (file.Recovered, error) {
	b.takeClosed(rec) // it loses its in-use name
	name, status, err := b.fence(rec)
	if errors.Is(err, fs.ErrNotExist) {
		return file.Recovered{}, nil
	}
	if err != nil {
		return file.Recovered{}, err
	}
	found := file.Recovered{Path: rec.Path, Size: status.Size}
	if b.Replays && status.Size > rec.Length {
		if !b.Portable { // else it is committed whole, and has no mark
			if may, err := file.MayTruncate(b.ctx, b.client, name, rec.Length); !may {
				return found, err
			}
		}
		if err := b.SaveTail(rec, status.Size, func() (io.ReadCloser, error) { return b.client.Open(b.ctx, name, rec.Length) }); err != nil {
			_, _ = b.client.Truncate(b.ctx, name, status.Size) // recovers a lease that keeps the last block unreadable
			return found, err
		}
		found.Size, found.Dropped = rec.Length, status.Size-rec.Length
		if rec.Length > 0 {
			_, _ = b.client.Truncate(b.ctx, name, rec.Length) // an early start; Publish reports errors
		}
	}
	return found, nil
}

// fence renames a file, so that an append that is still on its way to a DataNode cannot
// find it. One that has found it holds the lease, for which Truncate waits.
func (b *backend) fence(rec file.Record) (string, webhdfs.FileStatus, error) {
	inUse, fence := names(rec)
	// With ErrExist it was fenced before, and inUse is from a create that came late.
	if err := b.client.Rename(b.ctx, inUse, fence); errors.Is(err, fs.ErrExist) {
		if err := b.client.Delete(b.ctx, inUse); err != nil {
			return "", webhdfs.FileStatus{}, err
		}
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", webhdfs.FileStatus{}, err
	}
	status, err := b.client.Stat(b.ctx, fence)
	return fence, status, err
}

func (b *backend) Publish(rec file.Record) error {
	name, err := b.settled(rec)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // published already
	}
	if err != nil {
		return err
	}
	return b.renameFree(name, path.Join(rec.Dir, rec.Final))
}

// settled returns the name of a file once it has exactly the committed length.
func (b *backend) settled(rec file.Record) (string, error) {
	if closed, ok := b.takeClosed(rec); !ok || closed.size != rec.Length || closed.lowered {
		return b.repair(rec)
	}
	inUse, _ := names(rec)
	return inUse, nil
}

// takeClosed forgets the file: if what follows fails, the next try repairs it.
func (b *backend) takeClosed(rec file.Record) (closedFile, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	closed, ok := b.closed[rec.ID]
	delete(b.closed, rec.ID)
	return closed, ok
}

// repair gives a file its committed length and its replication, and returns its name.
func (b *backend) repair(rec file.Record) (string, error) {
	name, status, err := b.fence(rec)
	if err != nil {
		return "", err
	}
	// Acknowledged bytes always count in the size, since each append closed the file.
	done, err := b.client.Truncate(b.ctx, name, min(rec.Length, status.Size))
	if err != nil {
		return "", err
	}
	if !done {
		return "", fmt.Errorf("truncate %s: %w", name, file.ErrBusy)
	}
	replication, err := b.defaultReplication(b.ctx)
	if err == nil && status.Replication < replication {
		err = b.client.SetReplication(b.ctx, name, replication)
	}
	return name, err
}

// renameFree renames from to final, or to the first of final.1, final.2, … that is free.
func (b *backend) renameFree(from, final string) (err error) {
	for n, to := 1, final; n <= maxTakenNames; n++ {
		switch err = b.client.Rename(b.ctx, from, to); {
		case errors.Is(err, fs.ErrExist):
			to = fmt.Sprintf("%s.%d", final, n)
		case errors.Is(err, fs.ErrNotExist):
			if _, err := b.client.Stat(b.ctx, from); errors.Is(err, fs.ErrNotExist) {
				return nil // the reply to an earlier try was lost
			}
			if err := b.client.Mkdirs(b.ctx, path.Dir(to)); err != nil {
				return err
			}
		default:
			return err
		}
	}
	return err
}

func (b *backend) Discard(rec file.Record) error {
	if closed, ok := b.takeClosed(rec); ok && closed.size == 0 {
		return nil // it was never created
	}
	inUse, fence := names(rec)
	if err := b.client.Delete(b.ctx, inUse); err != nil {
		return err
	}
	return b.client.Delete(b.ctx, fence)
}

const (
	repairWait = 2 * time.Minute // twice the duration of a dead DataNode's lease
	repairPoll = 500 * time.Millisecond
)

// Reread implements file.Rereader. Unlike Publish it runs beside the commits, and can wait.
func (b *backend) Reread(ctx context.Context, rec file.Record) (io.ReadCloser, error) {
	for deadline := time.Now().Add(repairWait); ; {
		name, err := b.settled(rec)
		if err == nil {
			return b.client.Open(ctx, name, 0)
		}
		if !errors.Is(err, file.ErrBusy) || time.Now().After(deadline) {
			return nil, err
		}
		if !backoff.Sleep(ctx, repairPoll) {
			return nil, ctx.Err()
		}
	}
}

// Remove implements file.Rereader.
func (b *backend) Remove(rec file.Record) error { return b.Discard(rec) }

// Holds implements file.Replacer.
func (b *backend) Holds(rec file.Record) (bool, error) {
	inUse, fence := names(rec)
	for _, name := range []string{inUse, fence} {
		if _, err := b.client.Stat(b.ctx, name); !errors.Is(err, fs.ErrNotExist) {
			return err == nil, err
		}
	}
	return false, nil
}

// Replace implements file.Replacer.
func (b *backend) Replace(original, _ file.Record) error { return b.Discard(original) }
