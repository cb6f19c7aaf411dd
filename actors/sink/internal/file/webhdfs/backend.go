// Package webhdfs is the Backend of the hdfs sink for webhdfs:// and swebhdfs://.
//
// WebHDFS has no open files: each commit is one request that appends to a file and closes
// it. The first request creates the file, after its record is committed, so a crash leaves
// nothing unrecorded. A random token in the in-use name shows whose file it is.
package webhdfs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/client/webhdfs"
)

type backend struct {
	file.Location
	client   *webhdfs.Client
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	buffered atomic.Int64 // bytes, in all writers
	// proven is set while the DataNodes take data. Until then each Write is sent at once,
	// so that a quota or a full cluster fails the batch and a sink group can fail over.
	proven  atomic.Bool
	markers file.Markers

	mu          sync.Mutex
	closed      map[string]closedFile // by Record.ID: files of this run in which no write failed
	replication int                   // the cluster's default; 0 until known
}

// closedFile is what a writer knew of its file at the end.
type closedFile struct {
	size    int64
	lowered bool // its replication factor
}

// Open is a file.Open. It opens no connection.
func Open(at file.Location) (file.Backend, error) {
	client, err := webhdfs.New(webhdfs.Config{URL: at.URL, Hadoop: at.Hadoop, User: at.Auth.User, ProxyUser: at.Auth.ProxyUser, Timeout: at.Timeout,
		Kerberos: kerberos.Config{Principal: at.Auth.Principal, Keytab: at.Auth.Keytab}})
	if err != nil {
		return nil, err
	}
	b := &backend{Location: at, client: client, closed: map[string]closedFile{}}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b, nil
}

func (b *backend) Close() {
	b.cancel()
	b.client.Close()
}

// Concurrency implements file.Concurrent. Each call takes a thread of a server.
func (b *backend) Concurrency() int { return 8 }

// CreateWindow implements file.LateCreator: a DataNode serves a request whose client has died.
func (b *backend) CreateWindow() time.Duration { return 30 * time.Second }

// SyncNames has nothing to do: a NameNode syncs its edit log before it replies.
func (b *backend) SyncNames() error { return nil }

func (b *backend) Check() error {
	dir, err := b.nearestDir(b.ctx, b.Dir)
	if err != nil {
		return err
	}
	return b.client.CheckAccess(b.ctx, dir)
}

// Screen implements file.Screener.
func (b *backend) Screen(ctx context.Context, names []string) ([]error, error) {
	return file.ScreenFolders(ctx, b.Location, names, b.Concurrency(), func(ctx context.Context, folder string) (refusal, err error) {
		dir, err := b.nearestDir(ctx, path.Join(b.Dir, folder))
		if err == nil {
			err = b.client.CheckAccess(ctx, dir)
		}
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, errNotDir) {
			return err, nil
		}
		return nil, err
	})
}

var errNotDir = errors.New("is not a directory")

// nearestDir is dir, or the directory in which it would be created.
func (b *backend) nearestDir(ctx context.Context, dir string) (string, error) {
	for ; ; dir = path.Dir(dir) {
		status, err := b.client.Stat(ctx, dir)
		switch {
		case errors.Is(err, fs.ErrNotExist) && dir != "/":
			continue
		case err == nil && !status.IsDir():
			err = fmt.Errorf("%s%s %w", b.Store(), dir, errNotDir)
		}
		return dir, err
	}
}

// Verify implements file.Verifier. It writes a hidden file through a DataNode and removes it.
func (b *backend) Verify(ctx context.Context) error {
	dir, err := b.nearestDir(ctx, b.Dir)
	if err != nil {
		return err
	}
	name := path.Join(dir, "_sluice-verify-"+newToken())
	err = b.client.Create(ctx, name, []byte("\n"), 0)
	if removed := b.client.Delete(context.WithoutCancel(ctx), name); err == nil {
		err = removed
	}
	return err
}

// OpenFile implements file.FileOpener.
func (b *backend) OpenFile(ctx context.Context, path string) (io.ReadCloser, error) {
	return b.client.Open(ctx, path, 0)
}

func (b *backend) Stage(ctx context.Context, rec *file.Record) (file.Writer, error) {
	final := path.Join(rec.Dir, rec.Final)
	// Also finds safe mode and a missing permission, before a batch counts as delivered.
	if err := b.client.Mkdirs(ctx, path.Dir(final)); err != nil {
		return nil, err
	}
	if _, err := b.client.Stat(ctx, final); err == nil {
		return nil, file.ErrNameTaken
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	replication, err := b.defaultReplication(ctx)
	if err != nil {
		return nil, err
	}
	rec.ID, rec.Process = newToken(), file.ProcessID
	rec.Path = inUseName(*rec)
	w := &writer{backend: b, id: rec.ID, path: path.Join(rec.Dir, rec.Path), replication: replication}
	w.DelayedMarker = b.markers.New(b.Log, func(value []byte) error {
		return b.client.SetAttribute(b.ctx, w.path, file.CommittedAttribute, value)
	})
	return w, nil
}

func (b *backend) defaultReplication(ctx context.Context) (n int, err error) {
	b.mu.Lock()
	n = b.replication
	b.mu.Unlock()
	if n == 0 {
		if n, err = b.client.DefaultReplication(ctx); err == nil {
			b.mu.Lock()
			b.replication = n
			b.mu.Unlock()
		}
	}
	return n, err
}

// newToken returns 50 random bits.
func newToken() string { return strings.ToLower(rand.Text()[:10]) }

// The marks before the token in a file's name.
const (
	writing = ".w"
	fenced  = ".f"
)

const maxNameBytes = 255

// inUseName puts the token between the final name and the in-use suffix. That also keeps
// other sinks from taking the file, which has no lease between commits, for an orphan.
func inUseName(rec file.Record) string {
	dir, name := path.Split(rec.Path)
	suffix := ""
	if i := strings.LastIndex(name, path.Base(rec.Final)); i >= 0 {
		i += len(path.Base(rec.Final))
		name, suffix = name[:i], name[i:]
	}
	if rec.Path == rec.Final {
		suffix = ".tmp" // a file cannot be written in place
	}
	suffix = writing + rec.ID + suffix
	return dir + strings.ToValidUTF8(name[:max(0, min(len(name), maxNameBytes-len(suffix)))], "") + suffix
}

// names are the paths of an unpublished file, before and after it is fenced.
func names(rec file.Record) (inUse, fence string) {
	return path.Join(rec.Dir, rec.Path), path.Join(rec.Dir, strings.Replace(rec.Path, writing+rec.ID, fenced+rec.ID, 1))
}

const (
	maxFileBuffer  = 16 << 20 // beyond these, Write does not wait for the commit
	maxTotalBuffer = 64 << 20

	replicaWait = time.Second // for the DataNodes to report a block
	replicaPoll = 50 * time.Millisecond
)

// writer collects what is written between two commits, and sends it in one request.
type writer struct {
	*backend
	*file.DelayedMarker
	id, path string

	sending     sync.Mutex // held during a request; taken before mu
	replication int        // of the file; under sending
	lowered     bool       // under sending

	mu     sync.Mutex
	sent   int64  // acknowledged bytes
	buffer []byte // what follows them
	failed error  // once set, the file's end is unknown and nothing more is sent
}

func (w *writer) Write(ctx context.Context, p []byte) (int, error) {
	w.mu.Lock()
	w.buffer = append(w.buffer, p...)
	held, size := len(w.buffer), w.sent+int64(len(w.buffer))
	w.mu.Unlock()
	total := w.buffered.Add(int64(len(p)))
	if w.Replays && w.proven.Load() && held < maxFileBuffer && total < maxTotalBuffer {
		return len(p), nil
	}
	return len(p), w.send(ctx, size)
}

func (w *writer) Sync(length int64) error {
	if err := w.send(w.ctx, length); err != nil {
		return fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	return nil
}

// send makes the file at least length bytes long.
func (w *writer) send(ctx context.Context, length int64) error {
	w.sending.Lock()
	defer w.sending.Unlock()
	w.mu.Lock()
	sent, buffer, err := w.sent, w.buffer, w.failed
	w.mu.Unlock()
	switch {
	case length <= sent:
		return nil
	case err != nil:
		return err
	case length-sent > int64(len(buffer)):
		return errors.New("the file is closed")
	}
	data := buffer[:length-sent]
	if sent == 0 {
		err = w.client.Create(ctx, w.path, data, w.replication)
	} else if err = w.matchReplication(ctx, sent); err == nil {
		err = w.client.Append(ctx, w.path, data)
	}
	w.proven.Store(err == nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failed = err; err == nil {
		n := min(len(data), len(w.buffer))
		w.sent, w.buffer = length, slices.Clone(w.buffer[n:]) // lets go of the sent bytes
		w.buffered.Add(-int64(n))
	}
	return err
}

// matchReplication makes an append possible while the last block lacks a replica. The
// DataNode that serves the request would demand a replacement, and fail if the cluster
// has none; it does not for a file whose factor is met. Publish restores the factor.
func (w *writer) matchReplication(ctx context.Context, size int64) error {
	replicas, err := w.awaitReplicas(ctx, size)
	if _, refused := errors.AsType[*webhdfs.RemoteError](err); refused {
		return nil // a gateway without this call; any other cause fails the append too
	}
	switch {
	case err != nil:
		return err
	case replicas < w.MinReplicas && replicas > 0:
		return fmt.Errorf("%s has %d replicas, fewer than hdfs.minBlockReplicas (%d)", w.path, replicas, w.MinReplicas)
	case replicas == 0 || replicas >= w.replication:
		return nil
	}
	w.Log.Warn("too few DataNodes; lowering the file's replication until it is closed", "file", w.Store()+w.path, "replicas", replicas, "replication", w.replication)
	w.lowered = true
	if err = w.client.SetReplication(ctx, w.path, replicas); err == nil {
		w.replication = replicas
	}
	return err
}

// awaitReplicas counts the replicas of the last block, whose reports may be on their way.
func (w *writer) awaitReplicas(ctx context.Context, size int64) (int, error) {
	for deadline := time.Now().Add(replicaWait); ; {
		replicas, err := w.client.Replicas(ctx, w.path, size-1)
		if err != nil || replicas >= w.replication || time.Now().After(deadline) {
			return replicas, err
		}
		if !backoff.Sleep(ctx, replicaPoll) {
			return 0, ctx.Err()
		}
	}
}

// Undo drops what is not sent. Publish truncates the rest.
func (w *writer) Undo(length int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	keep := min(max(length-w.sent, 0), int64(len(w.buffer)))
	w.buffered.Add(keep - int64(len(w.buffer)))
	w.buffer = w.buffer[:keep:keep]
	return nil
}

// Deleted is always false: the next append to a deleted file fails, and loses nothing.
func (w *writer) Deleted() bool { return false }

func (w *writer) Close() error {
	defer w.StopMarking()
	_ = w.Undo(0)
	if !w.sending.TryLock() {
		return nil // a failed run does not wait for its request
	}
	defer w.sending.Unlock()
	if w.failed == nil { // changes only under sending
		w.FlushMark() // Publish may not follow
		w.backend.mu.Lock()
		defer w.backend.mu.Unlock()
		w.closed[w.id] = closedFile{w.sent, w.lowered}
	}
	return nil
}
