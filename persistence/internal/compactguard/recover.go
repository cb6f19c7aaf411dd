package compactguard

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	badger "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"google.golang.org/protobuf/proto"
)

// A crash may come between Badger's write of a compaction and the Guard's verdict. That compaction
// is then the last change in the MANIFEST, and all its inputs exist. A start undoes any such
// compaction: if it was sound, only its work is lost.

const (
	// rewriteDeletions is the number of deleted tables above which Badger may replace the MANIFEST.
	rewriteDeletions = 10_000
	// previousSuffix names a hard link that keeps the replaced MANIFEST until the verdict.
	previousSuffix = ".previous"
)

// change is one record of a MANIFEST.
type change struct{ deleted, created tables }

// undoUnverified undoes the last change of f if that may be a failed compaction.
func undoUnverified(f *os.File) error {
	now, end, err := replay(f)
	if err != nil {
		return err
	}
	last, records, err := lastChange(io.NewSectionReader(f, 0, end))
	if err == nil && records == 1 {
		last, err = changeByRewrite(f.Name(), now.Tables)
	}
	if err != nil || !last.isCompaction() {
		return err
	}
	var undo change
	if allExist(filepath.Dir(f.Name()), last.deleted) {
		undo = change{deleted: last.created, created: last.deleted}
	} else if len(last.created) > 0 {
		return nil
	}
	// After a compaction without output, new tables may get the ids of its inputs. An empty record
	// keeps the next start from taking them for those.
	if _, err := f.Seek(end, io.SeekStart); err != nil {
		return err
	}
	return errors.Join(f.Truncate(end), appendRecord(f, undo), f.Sync())
}

// isCompaction is false for a flush, and for an undo, which brings back older tables.
func (c change) isCompaction() bool {
	var newestInput uint64
	for id := range c.deleted {
		newestInput = max(newestInput, id)
	}
	for id := range c.created {
		if id < newestInput {
			return false
		}
	}
	return len(c.deleted) > 0
}

func allExist(dir string, inputs tables) bool {
	for id := range inputs {
		// Badger empties a table before it unlinks it.
		if info, err := os.Stat(table.NewFilename(id, dir)); err != nil || info.Size() == 0 {
			return false
		}
	}
	return true
}

// lastChange reads records that replay has verified. It skips those that only repeat deletions,
// as the retry of a compaction does if the undo has failed.
func lastChange(manifest io.Reader) (last change, records int, err error) {
	const magicBytes, headBytes = 8, 8
	b, err := io.ReadAll(manifest)
	if err != nil {
		return last, 0, err
	}
	live := tables{}
	for b = b[magicBytes:]; len(b) > 0; records++ {
		end := headBytes + binary.BigEndian.Uint32(b)
		var set pb.ManifestChangeSet
		if err := proto.Unmarshal(b[headBytes:end], &set); err != nil {
			return last, 0, err
		}
		if c := live.apply(&set); !c.empty() || len(set.Changes) == 0 {
			last = c
		}
		b = b[end:]
	}
	return last, records, nil
}

func (c change) empty() bool { return len(c.deleted)+len(c.created) == 0 }

// apply changes t, and returns the effect.
func (t tables) apply(set *pb.ManifestChangeSet) change {
	c := change{deleted: tables{}, created: tables{}}
	for _, x := range set.Changes {
		if x.Op == pb.ManifestChange_CREATE {
			c.created[x.Id] = badger.TableManifest{Level: uint8(x.Level), KeyID: x.KeyId, Compression: options.CompressionType(x.Compression)}
		} else if was, ok := t[x.Id]; ok {
			c.deleted[x.Id] = was
			delete(t, x.Id)
		}
	}
	maps.Copy(t, c.created)
	return c
}

// changeByRewrite compares a new MANIFEST with the one that it has replaced, if that is still there.
func changeByRewrite(path string, now tables) (change, error) {
	f, err := os.Open(path + previousSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return change{}, nil
	}
	if err != nil {
		return change{}, err
	}
	m, _, err := replay(f)
	before := tables(m.Tables)
	return change{deleted: before.without(now), created: now.without(before)}, errors.Join(err, f.Close())
}

// keepPrevious links the accepted MANIFEST m while the next change may replace it. A compaction
// fsyncs the directory before its change. A file system without hard links has to do without.
// An unchecked Badger may replace it at any change.
func keepPrevious(path string, m badger.Manifest) {
	due := m.Deletions+len(m.Tables) > rewriteDeletions
	if !due {
		_ = os.Remove(path + previousSuffix)
	}
	if due || !Checked() {
		_ = os.Link(path, path+previousSuffix) // it may exist
	}
}

// tables are what a MANIFEST lists, by id.
type tables map[uint64]badger.TableManifest

func (t tables) without(other tables) tables {
	rest := maps.Clone(t)
	for id := range other {
		delete(rest, id)
	}
	return rest
}

// replay reads f up to the end of its last whole record.
func replay(f *os.File) (_ badger.Manifest, end int64, err error) {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return badger.Manifest{}, 0, err
	}
	return badger.ReplayManifestFile(f, 0, badger.Options{})
}

// readManifest replays f, and leaves its position at the end. It opens no file: there may be
// no descriptor left. whole is false if the last record seems torn.
func readManifest(f *os.File) (_ badger.Manifest, whole bool, err error) {
	m, replayed, err := replay(f)
	size, seekErr := f.Seek(0, io.SeekEnd)
	return m, replayed == size, errors.Join(err, seekErr)
}

// endsWithFlush reports whether the last record of f only creates a table. It is for a
// MANIFEST that cannot be replayed, and so looks for that record from the end.
func endsWithFlush(f *os.File) bool {
	const headBytes, flushBytesMax = 8, 64
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return false
	}
	tail := make([]byte, min(size, headBytes+flushBytesMax))
	if _, err := f.ReadAt(tail, size-int64(len(tail))); err != nil {
		return false
	}
	for ; len(tail) > headBytes; tail = tail[1:] {
		body := tail[headBytes:]
		if binary.BigEndian.Uint32(tail) == uint32(len(body)) && binary.BigEndian.Uint32(tail[4:]) == crc32.Checksum(body, y.CastagnoliCrcTable) {
			var set pb.ManifestChangeSet
			return proto.Unmarshal(body, &set) == nil && len(set.Changes) == 1 && set.Changes[0].Op == pb.ManifestChange_CREATE
		}
	}
	return false
}

// appendRecord writes one record of a MANIFEST: length, CRC-32C and change set.
func appendRecord(f *os.File, c change) error {
	var set pb.ManifestChangeSet
	for id := range c.deleted {
		set.Changes = append(set.Changes, &pb.ManifestChange{Id: id, Op: pb.ManifestChange_DELETE})
	}
	for id, t := range c.created {
		set.Changes = append(set.Changes, &pb.ManifestChange{
			Id: id, Op: pb.ManifestChange_CREATE, Level: uint32(t.Level), KeyId: t.KeyID, Compression: uint32(t.Compression),
		})
	}
	body, err := proto.Marshal(&set)
	if err != nil {
		return err
	}
	record := binary.BigEndian.AppendUint32(nil, uint32(len(body)))
	record = binary.BigEndian.AppendUint32(record, crc32.Checksum(body, y.CastagnoliCrcTable))
	_, err = f.Write(append(record, body...))
	return err
}
