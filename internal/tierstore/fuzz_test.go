//go:build long

package tierstore

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
	"github.com/sluicehq/sluice/persistence/record"
)

func FuzzHead(f *testing.F) {
	f.Add(Head{Term: 2, Sequence: 3, Manifest: FileID{1, 2, 3}, End: 9, Bytes: 70, Refilling: true}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if again := ParseHead(b).Append(nil); IsHead(b) && !bytes.Equal(again, b) {
			t.Errorf("%x came back as %x", b, again)
		}
	})
}

func FuzzObjectName(f *testing.F) {
	parse := func(name string) (Extent, error) {
		lineage, o := listedObject(1, File{Name: name})
		if lineage == 0 {
			return o, ErrDamaged
		}
		return o, nil
	}
	encode := func(o Extent) string { return path.Base(files{lineage: 7}.objectName(o)) }
	fuzztest.RoundTrip(f, parse, encode, encode(Extent{ID: FileID{1, 2, 3}, Span: Span{First: 5, End: 9}}))
}

// The manifest is found in an object's footer, and then serves a read of that object.
func FuzzManifest(f *testing.F) {
	id, batch := FileID{Incarnation: 1}, []byte(newFixture(f, 1, 60).log[0])
	object := Extent{ID: id, Span: Span{End: 1}, FooterAt: int64(len(batch) + frameOverhead)}
	valid, err := json.Marshal(Manifest{End: 1, Objects: []Extent{object}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(valid, object.FooterAt, false)
	f.Add(bytes.Replace(valid, []byte(`"objects"`), []byte(`"pages":[{"first":0,"end":1}],"objects"`), 1), object.FooterAt, true)
	f.Fuzz(func(t *testing.T, manifest []byte, footerAt int64, compress bool) {
		x := newFixture(t, 0, 0)
		files, o := x.reader(nil).files, object
		frames, err := files.objectFramer(id)
		x.must(err)
		data := frames.seal(slices.Clone(batch), 0, false)
		data = fmt.Appendf(data, `{"blocks":[{"first":0,"end":1,"bytes":%d,"at":0,"size":%d}],"manifest":%s}`, len(batch), len(data), manifest)
		data = binary.BigEndian.AppendUint64(frames.seal(data, int(o.FooterAt), compress), uint64(footerAt))
		data = append(data, make([]byte, trailerBytes-8)...)
		o.Size, x.files[files.objectName(o)] = int64(len(data)), data

		fuzztest.LimitAllocation(t, len(data))
		var got []byte
		m, err := files.getFooterManifest(t.Context(), o)
		if m != nil {
			x.must(files.putManifest(t.Context(), id, manifestSuffix, m))
			x.leader.Head = Head{Manifest: id, End: 1}
			got, err = x.reader(nil).Read(0, 1, 1, nil)
		}
		intact := bytes.Equal(manifest, valid) && footerAt == o.FooterAt
		hasRecords := len(got) > 0 && record.Batch(got).Count() > 0
		if (intact || hasRecords) && !bytes.Equal(got, batch) {
			t.Errorf("read %x (%v), want %x", got, err, batch)
		}
	})
}
