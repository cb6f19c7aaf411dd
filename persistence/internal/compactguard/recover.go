package compactguard

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	badger "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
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
