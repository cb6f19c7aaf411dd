package compactguard

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"maps"
	"os"

	badger "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/y"
	"google.golang.org/protobuf/proto"
)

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
