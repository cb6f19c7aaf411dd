// Package restore builds a store from the contents of a snapshot.
package restore

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/encoding/sparse"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/backup"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/compactguard"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/segment"
)

// restoreReserve is what a restore leaves free on the volume. Badger maps sparse files, so
// a full volume would crash the process.
const restoreReserve = 64 << 20

// storeFiles match the names that a store creates in its directory while it is restored.
var storeFiles = []string{"badger", "segments", "aside", "format", "format.new", datadir.FormatStateFile, datadir.FormatStateFile + ".*.new",
	"id", "id.new", "witness", "sums", "sums.new", durability.NamesFile, space.ReserveFileName, "lock",
	"keys", "keys.new", "keys.copy", "keys.copy.new", movesFolder, disks.Folder, datadir.RestoredFile, datadir.RestoredFile + ".new"}

// Env has the settings of persistence.RestoreOptions, and the way to open the result.
type Env struct {
	datadir.Options
	Extra       []string
	KeepOffsets bool
	Source      *encryption.Cipher
	Open        func(dir string) (*Store, error)
}

// Store is what Finish needs of the new store while it is open.
type Store struct {
	Logs  []*index.Log
	Queue writes.Queue
	Roll  func() error            // see reclaim.Reclaimer.RollRestored
	Gaps  func() map[string]int64 // may be nil
	Close func() error
}

// Restore builds a store from the contents of a Snapshot. Call Set and File with all of
// them, then Finish; or Abort after any error. Until Finish returns, Open refuses the
// directory, also after a crash.
type Restore struct {
	dir     *datadir.Dir
	db      *badgerdb.Bulk
	placer  *placer
	info    backup.SnapshotInfo
	opt     Env
	marker  *os.File
	created bool            // the directory was not there
	folders map[string]bool // to fsync

	log *segment.Log // the new folder of the segment that is being re-encrypted
}

// Begin implements persistence.BeginRestore.
func Begin(dir string, info backup.SnapshotInfo, o Env) (*Restore, error) {
	if err := compactguard.CheckBadger(); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	switch id, err := hex.DecodeString(info.ID); {
	case !datadir.KnownFormat(info.Format):
		return nil, fmt.Errorf("the backup holds store format %d, and this program reads 1 to %d: restore it with the version that wrote it", info.Format, datadir.CurrentFormat)
	case info.Encrypted != (o.Source != nil):
		return nil, encryption.KeyErrorf("the store in the backup does not fit the data keys given for it")
	case err != nil || len(id) != 16:
		return nil, fmt.Errorf("the backup has an invalid store id %.40q", info.ID)
	case o.KeepOffsets && info.Clustered:
		return nil, errors.New("offsets cannot be kept for a member of a cluster: its replicas may have gone further")
	}
	o.MinFree = cmp.Or(o.MinFree, restoreReserve)
	r := &Restore{dir: datadir.New(dir, o.Options), info: info, opt: o, folders: map[string]bool{}}
	r.placer = newPlacer(r.dir)
	if o.Keys != nil {
		if r.dir.Cipher, err = encryption.NewCipher(o.Keys); err != nil {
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
	dir := r.dir.Path
	path := filepath.Join(dir, datadir.RestoreMarker)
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
		if held, err = datadir.Lock(dir); err == nil {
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

// writes reports whether a restore may create the file or folder with this name in its directory.
func (r *Restore) writes(name string) bool {
	return slices.Contains(r.opt.Extra, name) || slices.ContainsFunc(storeFiles, func(pattern string) bool {
		matches, _ := filepath.Match(pattern, name) // the patterns are valid
		return matches
	})
}

func (r *Restore) checkEmpty(resumed bool) error {
	entries, err := os.ReadDir(r.dir.Path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		leftover := resumed && r.writes(name)
		if !leftover && name != datadir.RestoreMarker && name != "lock" && name != "lost+found" {
			return fmt.Errorf("%s is not empty (it holds %q), and a restore never overwrites data: name a new or empty directory", r.dir.Path, name)
		}
	}
	return nil
}

func (r *Restore) prepare() (err error) {
	if _, err := r.marker.WriteString("sluice restore has not finished here. Run it again.\n"); err != nil {
		return err
	}
	if err := errors.Join(r.marker.Sync(), durable.SyncDir(r.dir.Path), durable.SyncDir(filepath.Dir(r.dir.Path))); err != nil {
		return err
	}
	if err := r.clear(); err != nil {
		return err
	}
	if err := r.dir.Disks.Claim(); err != nil {
		return err
	}
	if err := r.checkSpace(max(r.info.Bytes-r.placer.roomBesideMain(), 0)); err != nil {
		return err
	}
	if err := errors.Join(os.Mkdir(r.dir.BadgerDir(), 0o700), os.Mkdir(r.dir.SegmentDir(), 0o700)); err != nil {
		return err
	}
	if err := r.dir.SettleKeys(false); err != nil {
		return err
	}
	r.db, err = badgerdb.OpenBulk(r.dir)
	return err
}

// clear removes everything that a restore writes, except the marker.
func (r *Restore) clear() error {
	if err := r.dir.Disks.Unclaim(); err != nil {
		return err
	}
	entries, err := os.ReadDir(r.dir.Path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !r.writes(e.Name()) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(r.dir.Path, e.Name())); err != nil {
			return err
		}
	}
	return durable.SyncDir(r.dir.Path)
}

func (r *Restore) checkSpace(need int64) error {
	_, free, err := space.Statfs(r.dir.Path)
	switch {
	case err != nil || free-restoreReserve >= need:
	case need == 0:
		err = fmt.Errorf("%w: the restore needs more than %s has, and leaves %d MiB free; use a larger volume, or add one with --disk", space.ErrNoSpace, r.dir.Path, restoreReserve>>20)
	default:
		err = fmt.Errorf("%w: %s has %d MiB free, and the restore needs %d MiB there; use a larger volume, or add one with --disk", space.ErrNoSpace, r.dir.Path, free>>20, (need+restoreReserve)>>20)
	}
	return err
}

// Set stores keys of the snapshot.
func (r *Restore) Set(page []layout.KV) error {
	if err := r.checkSpace(0); err != nil {
		return err
	}
	r.placer.note(page)
	// A sink's file has grown since the snapshot. A sink that knew its committed
	// length of then would truncate it, and destroy delivered events.
	outdated := func(kv layout.KV) bool { return keys.IsSinkFile(kv.Key) && !isStagedFile(kv.Value) }
	return r.db.Set(slices.DeleteFunc(slices.Clone(page), outdated)...)
}

// isStagedFile reports whether a sink's file is in the data directory, so that the
// restored node has a copy of its own.
func isStagedFile(record []byte) bool { return strings.HasPrefix(string(record), `{"store":"s3`) }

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
	}
	id, err := parseSegmentName(name)
	if err != nil {
		return err
	}
	return r.createSegment(id, path, content)
}

func (r *Restore) createSegment(id segmentID, path string, content io.Reader) error {
	at, err := r.placer.place(id)
	if err != nil {
		return err
	}
	if r.reencrypts() {
		return r.reencryptSegment(id, at, path, content)
	}
	if err := at.Create(id.number, path); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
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
	return createFile(r.dir.Cipher, path, content)
}

// prepareFile checks name and creates its folders.
func (r *Restore) prepareFile(name string) (string, error) {
	top, _, _ := strings.Cut(name, "/")
	if _, err := filepath.Localize(name); err != nil || top != "segments" && !slices.Contains(r.opt.Extra, top) {
		return "", fmt.Errorf("the backup holds a file %.200q, which does not belong in a data directory", name)
	}
	path := filepath.Join(r.dir.Path, filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	for dir := filepath.Dir(path); dir != r.dir.Path; dir = filepath.Dir(dir) {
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
	s, err := r.opt.Open(r.dir.Path)
	if err != nil {
		return 0, err
	}
	if err = r.verifyReencrypted(s.Logs); err == nil {
		err = s.Roll()
	}
	if err == nil && s.Gaps != nil && !r.opt.KeepOffsets {
		next.gaps = s.Gaps()
	}
	if err == nil {
		err = next.start(s.Logs, s.Queue)
	}
	for _, l := range s.Logs { // a store opens without a segment on a data disk
		err = cmp.Or(err, l.Placement.Failure())
	}
	if err := errors.Join(err, s.Close()); err != nil {
		return 0, err
	}
	if err := os.Remove(r.marker.Name()); err != nil {
		return 0, err
	}
	return next.offsetGap, errors.Join(durable.SyncDir(r.dir.Path), r.marker.Close())
}

// seal closes Badger and writes the store's small files. The durability checkpoint records an unclean
// stop, so that opening the store examines every entry.
func (r *Restore) seal(next incarnation) error {
	if err := r.checkSpace(0); err != nil {
		return err
	}
	if err := r.moveIndex(); err != nil {
		return err
	}
	r.dir.Disks.Close()
	err := r.db.Set(layout.KV{Key: keys.AppendSequence(nil, next.sequence)})
	err = errors.Join(err, r.placer.saveHomes(r.db.Set), r.db.Close())
	if r.db = nil; err != nil {
		return err
	}
	for dir := range r.folders {
		if err := durable.SyncDir(dir); err != nil {
			return err
		}
	}
	w := durability.Checkpoint{Sequence: next.sequence, High: r.info.High + next.offsetGap, NextGID: r.info.NextGID, Boot: r.dir.Boot}
	return errors.Join(
		r.dir.WriteFormat(0), // the data may be of any format, so Open migrates it
		r.dir.WriteID(r.info.ID),
		r.dir.MarkRestored(),
		os.WriteFile(filepath.Join(r.dir.Path, "witness"), w.Encode(), 0o600), // Open rewrites and syncs it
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
	return os.Remove(r.dir.Path)
}
