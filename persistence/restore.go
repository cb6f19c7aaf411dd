package persistence

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	badger "github.com/dgraph-io/badger/v4"
	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/binread"
	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/sparse"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/compactguard"
	"github.com/sluicehq/sluice/persistence/segment"
)

// restoreMarker is the first file that a restore creates and the last that it removes. A
// directory that has it does not open. The restore holds a flock on it.
const restoreMarker = "restore-incomplete"

// restoreReserve is what a restore leaves free on the volume. Badger maps sparse files, so
// a full volume would crash the process.
const restoreReserve = 64 << 20

// storeFiles are the names that a store creates in its directory while it is restored.
var storeFiles = []string{"badger", "segments", "aside", "format", "format.new", "id", "id.new", "witness", "sums", "sums.new", namesFile, ballastName, "lock",
	"keys", "keys.new", "keys.copy", "keys.copy.new", movesFolder}

// RestoreOptions are the settings of a restore.
type RestoreOptions struct {
	Options
	// Extra are the files and folders beside the store's own that File may create.
	Extra []string
	// KeepOffsets continues every log where the snapshot ends, although those offsets may
	// have been assigned since. It is refused for a snapshot of a cluster member.
	KeepOffsets bool
	// Gaps, if set, returns how many offsets some logs of the new store skip, by their names. The
	// others get a gap that allows for any rate. It is not called with KeepOffsets.
	Gaps func(*Store) map[string]int64
	// Source is the Cipher of the store that the snapshot is of, if that is encrypted.
	// Options.Keys decides whether the new store is.
	Source *encryption.Cipher
}

// Restore builds a store from the contents of a Snapshot. Call Set and File with all of
// them, then Finish; or Abort after any error. Until Finish returns, Open refuses the
// directory, also after a crash.
type Restore struct {
	dir     *dataDir
	db      *badger.DB
	info    SnapshotInfo
	opt     RestoreOptions
	marker  *os.File
	created bool            // the directory was not there
	folders map[string]bool // to fsync

	log *segment.Log // the new folder of the segment that is being re-encrypted
}

// BeginRestore starts a restore into dir, which must be missing, empty, or hold only what
// an interrupted restore left.
func BeginRestore(dir string, info SnapshotInfo, o RestoreOptions) (*Restore, error) {
	if err := compactguard.CheckBadger(); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	switch id, err := hex.DecodeString(info.ID); {
	case !storeFormat(info.Format).known():
		return nil, fmt.Errorf("the backup holds store format %d, and this program reads 1 to %d: restore it with the version that wrote it", info.Format, newestFormat)
	case storeFormat(info.Format).encrypted() != (o.Source != nil):
		return nil, encryption.KeyErrorf("the backup holds store format %d, which does not fit the data keys given for it", info.Format)
	case err != nil || len(id) != 16:
		return nil, fmt.Errorf("the backup has an invalid store id %.40q", info.ID)
	case o.KeepOffsets && info.Clustered:
		return nil, errors.New("offsets cannot be kept for a member of a cluster: its replicas may have gone further")
	}
	// Nothing else has written here, so there is no crash or reboot to recover from.
	o.Offline, o.SkipChild, o.BootID, o.MinFree = true, true, "restore", 1
	opt := o.withDefaults()
	r := &Restore{dir: newDataDir(dir, &opt), info: info, opt: o, folders: map[string]bool{}}
	if o.Keys != nil {
		if r.dir.cipher, err = encryption.NewCipher(o.Keys); err != nil {
			return nil, err
		}
	}
	if err := r.claim(); err != nil {
		return nil, err
	}
	if err := r.prepare(); err != nil {
		return nil, errors.Join(err, r.Abort())
	}
	return r, nil
}

// claim creates and locks the marker. It changes nothing in a directory that holds data.
func (r *Restore) claim() error {
	dir := r.dir.path
	path := filepath.Join(dir, restoreMarker)
	_, err := os.Lstat(path)
	resumed := err == nil
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		r.created = true
	}
	if err := r.checkEmpty(resumed); err != nil {
		return err
	}
	flags := os.O_RDWR
	if !resumed {
		flags |= os.O_CREATE | os.O_EXCL
	}
	if r.marker, err = os.OpenFile(path, flags, 0o600); err != nil {
		return err
	}
	if err := unix.Flock(int(r.marker.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return errors.Join(fmt.Errorf("another restore is writing to %s: %w", dir, err), r.marker.Close())
	}
	// Since the first look another restore may have finished, or a node started.
	if _, err = os.Lstat(path); err == nil {
		var held *os.File
		if held, err = lock(dir); err == nil {
			err = errors.Join(r.checkEmpty(resumed), held.Close())
		}
	}
	if err != nil {
		if !resumed {
			_ = os.Remove(path) // the directory is not ours
		}
		_ = r.marker.Close()
	}
	return err
}

func (r *Restore) checkEmpty(resumed bool) error {
	entries, err := os.ReadDir(r.dir.path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		leftover := resumed && (slices.Contains(storeFiles, name) || slices.Contains(r.opt.Extra, name))
		if !leftover && name != restoreMarker && name != "lock" && name != "lost+found" {
			return fmt.Errorf("%s is not empty (it holds %q), and a restore never overwrites data: name a new or empty directory", r.dir.path, name)
		}
	}
	return nil
}

func (r *Restore) prepare() (err error) {
	if _, err := r.marker.WriteString("sluice restore has not finished here. Run it again.\n"); err != nil {
		return err
	}
	if err := errors.Join(r.marker.Sync(), durable.SyncDir(r.dir.path), durable.SyncDir(filepath.Dir(r.dir.path))); err != nil {
		return err
	}
	if err := r.clear(); err != nil {
		return err
	}
	if err := r.checkSpace(r.info.Bytes); err != nil {
		return err
	}
	if err := errors.Join(os.Mkdir(r.dir.badgerDir(), 0o700), os.Mkdir(r.dir.segmentDir(), 0o700)); err != nil {
		return err
	}
	if err := r.dir.settleKeys(false); err != nil {
		return err
	}
	key, _ := r.dir.badgerKey(r.dir.badgerDir())
	r.db, err = openBadger(r.dir.badgerDir(), key, badgerLog{log: r.dir.opt.Log})
	return err
}

// clear removes everything that a restore writes, except the marker.
func (r *Restore) clear() error {
	for _, name := range slices.Concat(storeFiles, r.opt.Extra) {
		if err := os.RemoveAll(filepath.Join(r.dir.path, name)); err != nil {
			return err
		}
	}
	return durable.SyncDir(r.dir.path)
}

// FreeBytes returns the free space of the volume that holds path.
func FreeBytes(path string) (int64, error) {
	_, free, err := statfs(path)
	return free, err
}

func (r *Restore) checkSpace(need int64) error {
	free, err := FreeBytes(r.dir.path)
	switch {
	case err != nil || free-restoreReserve >= need:
	case need == 0:
		err = fmt.Errorf("%w: the restore needs more than %s has, and leaves %d MiB free; use a larger volume", ErrNoSpace, r.dir.path, restoreReserve>>20)
	default:
		err = fmt.Errorf("%w: %s has %d MiB free, and the restore needs %d MiB", ErrNoSpace, r.dir.path, free>>20, (need+restoreReserve)>>20)
	}
	return err
}

// Set stores keys of the snapshot.
func (r *Restore) Set(page []KV) error {
	if err := r.checkSpace(0); err != nil {
		return err
	}
	batch := r.db.NewWriteBatch()
	defer batch.Cancel()
	for _, kv := range page {
		if isSinkFileKey(kv.Key) && !isStagedFile(kv.Value) {
			// The file has grown since the snapshot. A sink that knew its committed
			// length of then would truncate it, and destroy delivered events.
			continue
		}
		if err := batch.Set(kv.Key, kv.Value); err != nil {
			return err
		}
	}
	return batch.Flush()
}

// isStagedFile reports whether a sink's file is in the data directory, so that the
// restored node has a copy of its own.
func isStagedFile(record []byte) bool { return strings.HasPrefix(string(record), `{"store":"s3`) }

// isSinkFileKey reports whether key is the record of a file that a sink is writing.
func isSinkFileKey(key []byte) bool {
	if len(key) == 0 || key[0] != spaceSink {
		return false
	}
	m := binread.New(key[1:])
	_, _ = m.VarBytes(), m.VarBytes() // agent and sink
	return !m.Failed() && strings.HasPrefix(string(m.Rest()), "file/")
}

// File creates a segment, or a file that RestoreOptions.Extra allows. name is a
// slash-separated path within the directory.
func (r *Restore) File(name string, content io.Reader) error {
	path, err := r.prepareFile(name)
	content = sparse.Checked(content, func() error { return r.checkSpace(0) })
	switch {
	case err != nil:
		return err
	case !strings.HasPrefix(name, "segments/"):
		return createFile(nil, path, content)
	case r.reencrypts():
		return r.reencryptSegment(name, path, content)
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(sparse.Write(f, content), f.Sync(), f.Close())
}

// EncryptedFile is File for one that is read through [encryption.Cipher.OpenFile].
func (r *Restore) EncryptedFile(name string, content io.Reader) error {
	path, err := r.prepareFile(name)
	if err != nil {
		return err
	}
	return createFile(r.dir.cipher, path, content)
}

// prepareFile checks name and creates its folders.
func (r *Restore) prepareFile(name string) (string, error) {
	top, _, _ := strings.Cut(name, "/")
	if _, err := filepath.Localize(name); err != nil || top != "segments" && !slices.Contains(r.opt.Extra, top) {
		return "", fmt.Errorf("the backup holds a file %.200q, which does not belong in a data directory", name)
	}
	path := filepath.Join(r.dir.path, filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	for dir := filepath.Dir(path); dir != r.dir.path; dir = filepath.Dir(dir) {
		r.folders[dir] = true
	}
	return path, nil
}

func createFile(c *encryption.Cipher, path string, content io.Reader) error {
	f, err := c.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR|os.O_APPEND)
	if err != nil {
		return err
	}
	if _, err = io.Copy(f, content); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// Finish opens the store, checks that every log is complete, starts its new incarnation
// and makes the directory usable. It returns by how much the offsets jump, at least, in the logs
// that RestoreOptions.Gaps does not name.
func (r *Restore) Finish() (offsetGap int64, err error) {
	next := newIncarnation(r.info, r.opt.KeepOffsets)
	if err := r.seal(next); err != nil {
		return 0, err
	}
	s := newStore(r.dir.path, r.opt.Options)
	s.dir.restoring = true
	if err := s.open(nil); err != nil {
		return 0, err
	}
	if err = r.verifyReencrypted(s.catalogue.sortedLogs()); err == nil {
		err = s.tender.rollRestored(s.catalogue.sortedLogs())
	}
	if err == nil && r.opt.Gaps != nil && !r.opt.KeepOffsets {
		next.gaps = r.opt.Gaps(s)
	}
	if err == nil {
		err = next.start(s.catalogue.sortedLogs(), s.queue)
	}
	if err := errors.Join(err, s.Close()); err != nil {
		return 0, err
	}
	if err := os.Remove(r.marker.Name()); err != nil {
		return 0, err
	}
	return next.offsetGap, errors.Join(durable.SyncDir(r.dir.path), r.marker.Close())
}

// rollRestored rolls the active segments that may have come with a hole. A repair then finds in the
// new state frame what the omitted frames had set.
func (t *tender) rollRestored(logs []*Log) error {
	t.one.Lock()
	defer t.one.Unlock()
	return t.roll(slices.DeleteFunc(logs, func(l *Log) bool { return max(l.Start(), l.Rewritten()) == 0 || len(l.segs.Segments()) != 1 }))
}

// seal closes Badger and writes the store's small files. The witness records an unclean
// stop, so that opening the store examines every entry.
func (r *Restore) seal(next incarnation) error {
	if err := r.checkSpace(0); err != nil {
		return err
	}
	if err := r.moveIndex(); err != nil {
		return err
	}
	err := r.db.Update(func(txn *badger.Txn) error { return txn.Set(sequenceKey(nil, next.sequence), nil) })
	err = errors.Join(err, r.db.Close())
	if r.db = nil; err != nil {
		return err
	}
	for dir := range r.folders {
		if err := durable.SyncDir(dir); err != nil {
			return err
		}
	}
	w := testimony{sequence: next.sequence, high: r.info.High + next.offsetGap, nextGID: r.info.NextGID, boot: r.dir.boot}
	return errors.Join(
		r.dir.writeFormat(storeFormat(r.info.Format).plain()),
		r.dir.writeFile("id", []byte(idLine(r.info.ID))),
		os.WriteFile(filepath.Join(r.dir.path, "witness"), w.encode(), 0o600), // Open rewrites and syncs it
	)
}

// Abort removes what the restore has written.
func (r *Restore) Abort() error {
	if r.db != nil {
		_ = r.db.Close() // its files are about to be removed
		r.db = nil
	}
	defer func() { _ = r.marker.Close() }()
	if err := r.clear(); err != nil {
		return err
	}
	if err := os.RemoveAll(r.marker.Name()); err != nil || !r.created {
		return err
	}
	return os.Remove(r.dir.path)
}

// checkRestoreFinished refuses a directory that a restore has not finished.
func (dd *dataDir) checkRestoreFinished() error {
	if _, err := os.Lstat(filepath.Join(dd.path, restoreMarker)); err == nil && !dd.restoring {
		return errors.New("a restore into this directory is running or was interrupted: let it finish, or run sluice restore again")
	}
	return nil
}
