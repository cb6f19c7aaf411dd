package compactguard

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4/pb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzManifestTail(f *testing.F) {
	flush, err := proto.Marshal(&pb.ManifestChangeSet{Changes: []*pb.ManifestChange{{Id: 7, Op: pb.ManifestChange_CREATE}}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte("Bdgr"), flush)
	path := filepath.Join(f.TempDir(), "MANIFEST")
	f.Fuzz(func(t *testing.T, before, changes []byte) {
		fuzztest.LimitAllocation(t, len(before)+len(changes))
		head := binary.BigEndian.AppendUint32(nil, uint32(len(changes)))
		head = binary.BigEndian.AppendUint32(head, crc32.Checksum(changes, crc32.MakeTable(crc32.Castagnoli)))
		file, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = file.Close() }()
		if _, err := file.Write(slices.Concat(before, head, changes)); err != nil {
			t.Fatal(err)
		}
		if !endsWithFlush(file) && bytes.Equal(changes, flush) {
			t.Errorf("a flush after %x is not recognized", before)
		}
	})
}
