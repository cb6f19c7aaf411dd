// Package hdfs is the Backend of the hdfs sink for hdfs:// paths. A file is written under
// its in-use name, made durable by hsync, recovered by taking its lease and truncating it,
// and published by a rename. The NameNode logs every change of a name before it replies.
package hdfs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/client/hdfs"
	"github.com/sluicehq/sluice/internal/client/kerberos"
)

type backend struct {
	file.Location
	client *hdfs.Client
	// proven is set while the DataNodes take data. Until then a Write waits for its acks,
	// so that a full cluster or a quota fails the batch, and a sink group can fail over.
	proven  atomic.Bool
	markers file.Markers

	mu     sync.Mutex
	closed map[string]int64 // by Record.ID: the sizes of files that Publish need not look at
}

// Open is a file.Open. It opens no connection.
func Open(at file.Location) (file.Backend, error) {
	cfg, err := hdfs.ConfigureAs(at.Hadoop, at.URL.Host, kerberos.Config{Principal: at.Auth.Principal, Keytab: at.Auth.Keytab})
	if err != nil {
		return nil, err
	}
	cfg.User, cfg.ProxyUser = at.Auth.User, at.Auth.ProxyUser
	cfg.Timeout, cfg.MinReplicas, cfg.Log = at.Timeout, at.MinReplicas, at.Log
	return &backend{Location: at, client: hdfs.New(cfg), closed: map[string]int64{}}, nil
}

func (b *backend) Close() { b.client.Close() }

func inUsePath(rec file.Record) string { return path.Join(rec.Dir, rec.Path) }
func finalPath(rec file.Record) string { return path.Join(rec.Dir, rec.Final) }
func formatID(inode uint64) string     { return strconv.FormatUint(inode, 10) }

func (b *backend) Stage(ctx context.Context, rec *file.Record) (file.Writer, error) {
	if b.Portable {
		return b.stageLazily(rec), nil
	}
	rec.Process = file.ProcessID
	return b.create(ctx, rec)
}

func (b *backend) create(ctx context.Context, rec *file.Record) (file.Writer, error) {
	if rec.Final != rec.Path {
		if _, err := b.client.Stat(ctx, finalPath(*rec)); err == nil {
			return nil, file.ErrNameTaken
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	if dir := path.Dir(finalPath(*rec)); dir != path.Dir(inUsePath(*rec)) {
		if err := b.client.MkdirAll(ctx, dir); err != nil {
			return nil, err
		}
	}
	w, err := b.client.Create(ctx, inUsePath(*rec))
	if errors.Is(err, fs.ErrExist) {
		return nil, file.ErrNameTaken
	}
	if err != nil {
		return nil, err
	}
	if !knownByName(*rec) {
		rec.ID = formatID(w.ID())
	}
	name := inUsePath(*rec)
	marker := b.markers.New(b.Log, func(value []byte) error {
		return b.client.SetAttribute(context.Background(), name, file.CommittedAttribute, value)
	})
	return &writer{DelayedMarker: marker, backend: b, rec: *rec, file: w, keep: -1}, nil
}

// isFile reports whether the file of rec has that name now.
func (b *backend) isFile(ctx context.Context, name string, rec file.Record) (bool, error) {
	info, err := b.client.Stat(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || knownByName(rec) || formatID(info.ID) == rec.ID {
		return err == nil, err
	}
	// Before Hadoop 2.7 a truncated file is a copy, which is known by its length and first bytes.
	if name != inUsePath(rec) || info.Size != rec.Length || rec.Head.Len == 0 || int64(rec.Head.Len) > info.Size {
		return false, nil
	}
	r, err := b.client.Open(ctx, name, 0)
	if err != nil {
		return false, err
	}
	defer func() { _ = r.Close() }()
	first := make([]byte, rec.Head.Len)
	_, err = io.ReadFull(r, first)
	return err == nil && file.HeadOf(first) == rec.Head, err
}

// settle closes a file, whoever has it open, and truncates it to at most limit bytes.
// It returns the size before the truncation.
func (b *backend) settle(ctx context.Context, name string, limit int64) (int64, error) {
	if err := b.client.RecoverLease(ctx, name); err != nil {
		return 0, err
	}
	info, err := b.client.Stat(ctx, name)
	if err == nil && info.Size > limit {
		err = b.client.Truncate(ctx, name, limit)
	}
	return info.Size, err
}

// settleInUse leaves the file of rec closed and at most rec.Length long, and reports
// whether it still has its in-use name.
func (b *backend) settleInUse(ctx context.Context, rec file.Record) (bool, error) {
	if size, ok := b.takeClosed(rec); ok && size == rec.Length {
		return true, nil
	}
	if ours, err := b.isFile(ctx, inUsePath(rec), rec); !ours {
		return false, err
	}
	size, err := b.settle(ctx, inUsePath(rec), rec.Length)
	if err == nil && size < rec.Length {
		b.Log.Error("file is shorter than its committed length; events are missing from it", "file", b.Store()+inUsePath(rec), "size", size, "committed", rec.Length)
	}
	return true, err
}

func (b *backend) noteClosed(rec file.Record, size int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed[rec.ID] = size
}

func (b *backend) takeClosed(rec file.Record) (size int64, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	size, ok = b.closed[rec.ID]
	delete(b.closed, rec.ID)
	return size, ok
}

func (b *backend) Publish(rec file.Record) error {
	ctx := context.Background()
	if inUse, err := b.settleInUse(ctx, rec); err != nil || !inUse {
		return err
	}
	return b.renameFree(ctx, inUsePath(rec), finalPath(rec))
}

// maxNames bounds how many taken names a rename passes over.
const maxNames = 1000

// renameFree renames from to to, or to a similar name that is free. A missing from is
// done already.
func (b *backend) renameFree(ctx context.Context, from, to string) error {
	err := b.client.Rename(ctx, from, to)
	if errors.Is(err, fs.ErrNotExist) { // from, or the directory of to
		if _, err := b.client.Stat(ctx, from); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err = b.client.MkdirAll(ctx, path.Dir(to)); err == nil {
			err = b.client.Rename(ctx, from, to)
		}
	}
	for n := 1; errors.Is(err, fs.ErrExist) && n <= maxNames; n++ {
		err = b.client.Rename(ctx, from, fmt.Sprintf("%s.%d", to, n))
	}
	return err
}

func (b *backend) Discard(rec file.Record) error {
	ctx := context.Background()
	if _, ours := b.takeClosed(rec); !ours {
		if ours, err := b.isFile(ctx, inUsePath(rec), rec); !ours {
			return err
		}
	}
	if err := b.client.Remove(ctx, inUsePath(rec)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (b *backend) SyncNames() error { return nil }

// OpenFile implements file.FileOpener.
func (b *backend) OpenFile(ctx context.Context, path string) (io.ReadCloser, error) {
	r, err := b.client.Open(ctx, path, 0)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Reread returns the committed bytes of a closed or recovered file.
func (b *backend) Reread(ctx context.Context, rec file.Record) (io.ReadCloser, error) {
	inUse, err := b.settleInUse(ctx, rec)
	if err == nil && !inUse {
		err = &fs.PathError{Op: "open", Path: inUsePath(rec), Err: fs.ErrNotExist}
	}
	if err != nil {
		return nil, err
	}
	return b.OpenFile(ctx, inUsePath(rec))
}

// Remove is Discard, which in HDFS is durable at once.
func (b *backend) Remove(rec file.Record) error { return b.Discard(rec) }

// Holds implements file.Replacer.
func (b *backend) Holds(rec file.Record) (bool, error) {
	return b.isFile(context.Background(), inUsePath(rec), rec)
}

// Replace implements file.Replacer. A file that was written in place is not deleted: its copy
// gets its name, so a delete that timed out and comes late would remove that.
func (b *backend) Replace(original, repacked file.Record) error {
	if original.Path != original.Final {
		return b.Discard(original)
	}
	b.takeClosed(original)
	if err := b.client.RenameOver(context.Background(), inUsePath(repacked), inUsePath(original)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (b *backend) Recover(rec file.Record) (file.Recovered, error) {
	ctx := context.Background()
	for _, name := range []string{rec.Path, rec.Final} {
		ours, err := b.isFile(ctx, path.Join(rec.Dir, name), rec)
		if err != nil {
			return file.Recovered{}, err
		}
		if !ours {
			continue
		}
		limit, err := b.limit(ctx, rec, name)
		if err != nil {
			return file.Recovered{}, err
		}
		size, err := b.settle(ctx, path.Join(rec.Dir, name), limit)
		if err != nil {
			return file.Recovered{}, err
		}
		return file.Recovered{Path: name, Size: min(size, limit), Dropped: max(size-limit, 0)}, nil
	}
	return file.Recovered{}, nil
}

const noLimit = 1<<63 - 1

// limit is the length to which Recover truncates the file of rec, which has that name now. It saves the rest.
func (b *backend) limit(ctx context.Context, rec file.Record, name string) (int64, error) {
	if !b.Replays || (b.Portable || rec.Renaming) && name == rec.Final {
		return noLimit, nil
	}
	if b.Portable { // its files are committed whole, and have no marks
		return rec.Length, nil
	}
	if may, err := file.MayTruncate(ctx, b.client, path.Join(rec.Dir, name), rec.Length); !may {
		return noLimit, err
	}
	return rec.Length, b.saveTail(ctx, rec, path.Join(rec.Dir, name))
}

func (b *backend) saveTail(ctx context.Context, rec file.Record, name string) error {
	size, err := b.settle(ctx, name, noLimit) // only a closed file's size is known
	if err != nil {
		return err
	}
	return b.SaveTail(rec, size, func() (io.ReadCloser, error) { return b.client.Open(ctx, name, rec.Length) })
}

// Concurrency implements file.Concurrent. A call mostly waits for other machines' disks.
func (b *backend) Concurrency() int { return 32 }

// checkTimeout is shorter than a call's, so that health soon names a NameNode that is down.
const checkTimeout = 10 * time.Second

func (b *backend) Check() error {
	ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
	defer cancel()
	return b.client.CheckWritable(ctx, b.Dir)
}

// Screen implements file.Screener.
func (b *backend) Screen(ctx context.Context, names []string) ([]error, error) {
	return file.ScreenFolders(ctx, b.Location, names, b.Concurrency(), func(ctx context.Context, folder string) (refusal, err error) {
		err = b.client.CheckWritable(ctx, path.Join(b.Dir, folder))
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrInvalid) || errors.Is(err, hdfs.ErrEncrypted) {
			return err, nil
		}
		return nil, err
	})
}

// Verify implements file.Verifier. It writes a hidden file to the DataNodes and deletes it.
func (b *backend) Verify(ctx context.Context) error {
	err := b.client.CheckWritable(ctx, b.Dir)
	if err == nil {
		err = b.writeProbe(ctx)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; let user %s write to %s, or write as another user", err, b.Auth.Owner(), b.Dir)
	case errors.Is(err, hdfs.ErrSafeMode):
		return fmt.Errorf("%w; see hdfs dfsadmin -safemode get", err)
	case errors.Is(err, hdfs.ErrQuota):
		return fmt.Errorf("%w; an open file reserves dfs.blocksize times dfs.replication: see hdfs dfs -count -q", err)
	case errors.Is(err, hdfs.ErrNoDataNodes):
		return fmt.Errorf("%w; see hdfs dfsadmin -report, and dfs.client.use.datanode.hostname if their addresses are private", err)
	case errors.Is(err, hdfs.ErrNoNameNode):
		return fmt.Errorf("%w; check the address, or for a name service that HADOOP_CONF_DIR has its hdfs-site.xml", err)
	}
	return err
}

func (b *backend) writeProbe(ctx context.Context) error {
	dir, _, err := b.client.NearestExisting(ctx, b.Dir) // so that no directory is left behind
	if err != nil {
		return err
	}
	name := path.Join(dir, ".sluice-verify-"+rand.Text()[:10])
	w, err := b.client.Create(ctx, name)
	if err != nil {
		return err
	}
	if err = w.Write(ctx, []byte("sluice validate --connect\n")); err == nil {
		err = w.Close(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTimeout)
	defer cancel()
	return errors.Join(err, b.client.Remove(ctx, name))
}
