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

// readTables replays f, and leaves its position at the end. It opens no file: there may be
// no descriptor left.
func readTables(f *os.File) (tables, error) {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	m, _, err := badger.ReplayManifestFile(f, 0, badger.Options{})
	_, seekErr := f.Seek(0, io.SeekEnd)
	return m.Tables, errors.Join(err, seekErr)
}

// appendChanges writes one record of a MANIFEST: length, CRC-32C and change set.
func appendChanges(f *os.File, deleted, created tables) error {
	var set pb.ManifestChangeSet
	for id := range deleted {
		set.Changes = append(set.Changes, &pb.ManifestChange{Id: id, Op: pb.ManifestChange_DELETE})
	}
	for id, t := range created {
		set.Changes = append(set.Changes, &pb.ManifestChange{
			Id: id, Op: pb.ManifestChange_CREATE, Level: uint32(t.Level), KeyId: t.KeyID, Compression: uint32(t.Compression),
		})
	}
	if len(set.Changes) == 0 {
		return nil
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
