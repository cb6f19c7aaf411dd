package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
)

// OpenStopped returns the backup of a data directory whose node is not running. It opens
// the store as a start would, but without migrating it, and holds its lock until the stream is closed.
func OpenStopped(dir string, h Header, o persistence.Options) (io.ReadCloser, error) {
	if _, err := os.ReadDir(dir); err != nil {
		return nil, err
	}
	if err := persistence.CheckMainDirectory(dir); err != nil {
		return nil, err
	}
	if !storedir.Exists(dir) {
		return nil, fmt.Errorf("%s is not a data directory: name the node's --data, which it prints as \"store:\" when it starts", dir)
	}
	if err := checkOwner(dir); err != nil {
		return nil, err
	}
	o.Offline, o.KeepFormat = true, true
	o.MainDiskLogs = append(broker.MainDiskLogs(), o.MainDiskLogs...)
	store, err := persistence.Open(dir, o)
	if err != nil {
		return nil, err
	}
	r, w := io.Pipe()
	s := stopped{r, make(chan error, 1)}
	task.Go(task.Logged(o.Log, "backup", func(err error) {
		s.closed <- errors.Join(err, w.CloseWithError(err), store.Close())
	}), func() {
		_ = Write(w, store, dir, h) // the stream says what failed
		s.closed <- errors.Join(w.Close(), store.Close())
	})
	return s, nil
}

type stopped struct {
	*io.PipeReader
	closed chan error
}

func (s stopped) Close() error { return errors.Join(s.PipeReader.Close(), <-s.closed) }

// checkOwner refuses to work in another user's directory, as root could: the node would be
// unable to open the files made there.
func checkOwner(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return nil // whoever needs the directory reports that
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok || os.Geteuid() != 0 || st.Uid == 0 {
		return nil
	}
	name := "'#" + strconv.Itoa(int(st.Uid)) + "'"
	if u, err := user.LookupId(strconv.Itoa(int(st.Uid))); err == nil {
		name = u.Username
	}
	return fmt.Errorf("%s belongs to user %s, who could not open files that root creates in it: run the command with sudo -u %[2]s", dir, name)
}

// Copy copies a backup to w, and verifies it on the way. It returns when ctx ends, even if
// a write to w is blocked.
func Copy(ctx context.Context, w io.Writer, from io.Reader, progress Progress) (Summary, error) {
	type result struct {
		s   Summary
		err error
	}
	done := make(chan result, 1)
	task.Go(task.Logged(nil, "backup verification", func(err error) { done <- result{err: err} }), func() {
		s, err := Verify(ctx, io.TeeReader(from, w), progress)
		done <- result{s, err}
	})
	r, err := task.Receive(ctx, done)
	return r.s, cmp.Or(err, r.err)
}

// nodeReserve is what a backup leaves free on the volume of its own node, which would
// crash on a full one.
const nodeReserve = 256 << 20

// sharedVolume writes a file on the node's own volume.
type sharedVolume struct{ f *os.File }

func (v sharedVolume) Write(b []byte) (int, error) {
	free, err := persistence.FreeBytes(v.f.Name())
	if err != nil {
		return 0, err
	}
	if free < nodeReserve {
		return 0, fmt.Errorf("%w: the backup would fill the node's own volume; write it to another one", persistence.ErrNoSpace)
	}
	return v.f.Write(b)
}

func sameVolume(a, b string) bool {
	var x, y unix.Stat_t
	return unix.Stat(a, &x) == nil && unix.Stat(b, &y) == nil && x.Dev == y.Dev
}

// diskWait is how long a data disk, which may hang, has to say which volume it is on.
const diskWait = time.Second

// onNodeVolume reports whether path is on the volume of dir, or of one of its data disks.
func onNodeVolume(path, dir string) bool {
	return sameVolume(path, dir) || slices.ContainsFunc(persistence.DisksOf(dir), func(disk string) bool {
		same, done := false, make(chan struct{})
		task.Go(task.Logged(nil, "backup"), func() {
			defer close(done)
			same = sameVolume(path, disk)
		})
		return task.WaitAtMost(done, diskWait) && same
	})
}

// CheckTarget reports why Save would refuse path.
func CheckTarget(path string) error {
	switch info, err := os.Lstat(path); {
	case errors.Is(err, fs.ErrNotExist):
		_, err := os.Stat(filepath.Dir(path))
		return err
	case err != nil:
		return err
	case info.IsDir():
		return fmt.Errorf("%s is a directory, and a backup is one file: name it, as in %s", path, filepath.Join(path, "node.backup"))
	}
	return fmt.Errorf("%s exists, and a backup never overwrites a file: name a new one", path)
}

// Save copies a backup of dir into a new file that only its owner can read. The file gets
// its name once it is complete, verified and synced.
func Save(ctx context.Context, path, dir string, from io.Reader, progress Progress) (Summary, error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".partial-")
	if err != nil {
		return Summary{}, err
	}
	defer func() { _ = os.Remove(f.Name()) }() // gone already after a rename
	w := io.Writer(f)
	if onNodeVolume(f.Name(), dir) {
		w = sharedVolume{f}
	}
	s, err := Verify(ctx, io.TeeReader(from, w), progress)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return Summary{}, err
	}
	// Unlike a rename, a link never replaces a file; but not every file system has links.
	if os.Link(f.Name(), path) != nil {
		if err := CheckTarget(path); err != nil {
			return Summary{}, err
		}
		if err := os.Rename(f.Name(), path); err != nil {
			return Summary{}, err
		}
	}
	return s, durable.SyncDir(filepath.Dir(path))
}

// stagingDir holds the files that sinks have committed but not uploaded yet.
const stagingDir = "staging"

var fileID = regexp.MustCompile(`"id":"([A-Z2-7]+)"`)

// stagedFiles are the names of the staging files that the snapshot has records of. One
// that was begun since would be an orphan after a restore.
type stagedFiles map[string]bool

func (s stagedFiles) note(page []persistence.KV) {
	for _, kv := range page {
		if bytes.HasPrefix(kv.Value, []byte(`{"store":"s3`)) {
			for _, m := range fileID.FindAllSubmatch(kv.Value, -1) { // a row file's also names its output
				s[string(m[1])] = true
			}
		}
	}
}

// staging copies the files. Each has at least its committed length, or is uploaded and gone.
func (c *copier) staging(dir string, files stagedFiles) error {
	return c.tree(dir, stagingDir, func(file string) bool { return files[file] })
}
