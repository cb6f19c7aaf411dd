package tierstore

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// Every manifest is stored twice. An upload puts the second copy into the footer of its object,
// which saves a PUT and a DELETE. That object and the manifest then have the same FileID.

// footersSearched is how many of a lineage's last objects are searched for a manifest. Uploads
// that were interrupted may have left objects that end later than the one that was committed.
const footersSearched = 4

// storedFooter is a footer as it is written. Readers of records decode only the footer.
type storedFooter struct {
	footer
	// Manifest ends with the object itself, whose Size it lacks.
	Manifest *Manifest `json:"manifest,omitempty"`
}

// manifestFiles names the files of the manifest id. m is its content, or nil if that is unknown.
func (f files) manifestFiles(id FileID, m *Manifest) []string {
	if m != nil && len(m.Objects) > 0 && m.Objects[len(m.Objects)-1].ID == id {
		return []string{f.name(id, manifestSuffix)}
	}
	return f.copies(id, manifestSuffix)
}

// listedObject returns what a listing says of an object: its id, offsets and size. lineage is 0 for any other file.
func listedObject(in IncarnationID, file File) (lineage uint32, o Extent) {
	lineage, id, suffix := parseName(in, file.Name)
	var first, last record.Offset
	if _, err := fmt.Sscanf(suffix, objectSuffixFormat+"\n", &first, &last); err != nil {
		return 0, o
	}
	return lineage, Extent{ID: id, Span: Span{First: first, End: last + 1}, Size: file.Size}
}

// newestInFooters searches the listed objects that end after ends, which has the end of each
// lineage's manifests. Normally there are none, and it makes no request.
func (f files) newestInFooters(ctx context.Context, in IncarnationID, list []File, ends map[uint32]record.Offset) (newest located, err error) {
	candidates := map[uint32][]Extent{}
	for _, file := range list {
		lineage, o := listedObject(in, file)
		if lineage != 0 && (f.lineage == 0 || lineage == f.lineage) && o.End > ends[lineage] {
			candidates[lineage] = append(candidates[lineage], o)
		}
	}
	for lineage, objects := range candidates {
		slices.SortFunc(objects, func(a, b Extent) int {
			return cmp.Or(cmp.Compare(b.End, a.End), cmp.Compare(b.ID.Term, a.ID.Term))
		})
		for _, o := range objects[:min(len(objects), footersSearched)] {
			m, err := files{f.tier, f.Partition, lineage}.getFooterManifest(ctx, o)
			if err != nil && !lost(err) {
				return newest, err
			}
			if found := (located{m, o.ID, lineage}); m != nil && found.after(newest) {
				newest = found
			}
		}
	}
	return newest, nil
}

// getFooterManifest returns the manifest in the footer of a listed object, or nil.
func (f files) getFooterManifest(ctx context.Context, o Extent) (*Manifest, error) {
	frames, err := f.objectFramer(o.ID)
	if err != nil {
		return nil, err
	}
	name, trailerAt := f.objectName(o), o.Size-int64(trailerBytes)
	if trailerAt <= 0 {
		return nil, fmt.Errorf("%s: %w: truncated", name, ErrDamaged)
	}
	trailer := make([]byte, trailerBytes)
	if err := f.tier.readAt(ctx, name, trailer, trailerAt); err != nil {
		return nil, err
	}
	footerAt := int64(binary.BigEndian.Uint64(trailer))
	if footerAt <= 0 || footerAt >= trailerAt || trailerAt-footerAt > maxDocumentBytes {
		return nil, fmt.Errorf("%s: %w: its trailer points to byte %d", name, ErrDamaged, footerAt)
	}
	frame := make([]byte, trailerAt-footerAt)
	if err := f.tier.readAt(ctx, name, frame, footerAt); err != nil {
		return nil, err
	}
	var stored storedFooter
	if err := frames.openDocument(frame, footerAt, &stored); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	m := stored.Manifest
	if m == nil || len(m.Objects) == 0 {
		return nil, nil
	}
	m.Objects[len(m.Objects)-1].Size = o.Size
	m.onlyInFooter = true
	return m, nil
}

// findManifest returns the manifest id from either copy, unless it was replaced.
func (f files) findManifest(ctx context.Context, id FileID) (*Manifest, error) {
	m, err := f.getManifest(ctx, id, manifestSuffix)
	if !lost(err) {
		return m, err
	}
	newest, searchErr := f.newestManifest(ctx, id.Incarnation)
	if searchErr != nil || newest.id != id {
		return nil, cmp.Or(searchErr, err)
	}
	return newest.Manifest, nil
}
