package catalog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/encoding/compression"
)

const (
	hintName    = "version-hint.text"
	plainSuffix = ".metadata.json"
	gzipSuffix  = ".gz.metadata.json"
)

var versionName = regexp.MustCompile(`^v(\d{1,18})(\.gz)?\.metadata\.json$`)

// versionFile names one metadata file of a table. The zero value is none.
type versionFile struct {
	number     int64
	compressed bool
}

// version is a metadata file with its content. It does not change.
type version struct {
	versionFile
	document
	stored []byte
}

// versions are the numbered metadata files of a table, as Spark's hadoop catalog keeps them. The highest number is
// current, and the oldest are deleted first. The hint saves a listing, and some readers believe it.
type versions struct {
	files storage.Files
	dir   string
}

func (v versions) location(f versionFile) string {
	suffix := plainSuffix
	if f.compressed {
		suffix = gzipSuffix
	}
	return fmt.Sprintf("%s/v%d%s", v.dir, f.number, suffix)
}

// newest finds the current file, and makes the hint name it. known is a file that was current once, if any is known.
func (v versions) newest(ctx context.Context, known versionFile) (versionFile, error) {
	text, err := v.files.ReadAll(ctx, v.dir+"/"+hintName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return versionFile{}, err
	}
	hint, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // a torn one is repaired
	found, err := v.start(ctx, known, hint)
	for err == nil {
		var next versionFile
		next, err = v.find(ctx, found.number+1)
		switch {
		case err != nil:
		case next.number != 0:
			found = next
		case hint == found.number:
			return found, nil
		default: // and look again, since this may replace another writer's newer hint
			hint = found.number
			err = v.files.Replace(ctx, v.dir+"/"+hintName, strconv.AppendInt(nil, hint, 10))
			if err == nil {
				found, err = v.start(ctx, found, hint)
			}
		}
	}
	return versionFile{}, err
}

// start returns a file after which no number is missing. The hint cannot prove that, since a writer that had
// stalled may have set it back to a deleted number, which another such writer may have created again.
func (v versions) start(ctx context.Context, known versionFile, hint int64) (versionFile, error) {
	if known.number != 0 && (hint == known.number || hint == known.number+1) {
		if exists, err := v.exists(ctx, known); exists || err != nil {
			return known, err
		}
	}
	var highest versionFile
	foreign := false
	err := v.files.List(ctx, v.dir, func(name string) error {
		m := versionName.FindStringSubmatch(name)
		if m == nil {
			foreign = foreign || strings.HasSuffix(name, plainSuffix)
		} else if number, _ := strconv.ParseInt(m[1], 10, 64); number > highest.number {
			highest = versionFile{number, m[2] != ""}
		}
		return nil
	})
	switch {
	case err != nil || highest.number != 0:
		return highest, err
	case foreign:
		return highest, fmt.Errorf("%s belongs to a table of a catalog; set catalog to its URL, or use another warehouse", v.dir)
	}
	return highest, ErrNoTable
}

func (v versions) find(ctx context.Context, number int64) (versionFile, error) {
	for _, f := range []versionFile{{number, false}, {number, true}} {
		if exists, err := v.exists(ctx, f); exists || err != nil {
			return f, err
		}
	}
	return versionFile{}, nil
}

func (v versions) exists(ctx context.Context, f versionFile) (bool, error) {
	file, err := v.files.Open(ctx, v.location(f), 1)
	if err == nil {
		_, err = file.ReadAt(make([]byte, 1), 0)
		_ = file.Close()
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("read %s: %w", v.location(f), err)
	}
	return true, nil
}

// read returns known itself if the file has its content.
func (v versions) read(ctx context.Context, f versionFile, known *version) (*version, error) {
	stored, err := v.files.ReadAll(ctx, v.location(f))
	if err != nil {
		return nil, err
	}
	if f == known.versionFile && bytes.Equal(stored, known.stored) {
		return known, nil
	}
	text := stored
	if f.compressed {
		text, err = gunzip(stored)
	}
	var d document
	if err == nil {
		d, err = parseDocument(text)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", v.location(f), err)
	}
	return &version{f, d, stored}, nil
}

func gunzip(stored []byte) ([]byte, error) {
	r, err := compression.OpenGzip(bytes.NewReader(stored))
	if err != nil {
		return nil, err
	}
	return bounded.ReadAll(r, "the metadata", storage.MaxMetadataBytes)
}

// write fails with fs.ErrExist if the number is taken.
func (v versions) write(ctx context.Context, number int64, d document) (*version, error) {
	stored, err := d.encode()
	if err != nil {
		return nil, err
	}
	// Writers exclude each other only if they choose the same name.
	f := versionFile{number, strings.EqualFold(d.Properties["write.metadata.compression-codec"], "gzip")}
	if f.compressed {
		stored = compression.Gzip.Append(nil, stored)
	}
	return &version{f, d, stored}, v.files.CreateExclusive(ctx, v.location(f), stored)
}
