package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
)

// maxAttempts bounds how often a commit finds its version number taken.
const maxAttempts = 10

// directory is the catalog without a server: a commit is the exclusive creation of a table's next metadata file.
type directory struct {
	root   string // of the namespace
	stores *storage.Stores
	files  storage.Files
	log    *slog.Logger
	// marked says that the directory has had markerName, so that a missing table is no proof of a drop without it.
	marked atomic.Bool

	mu   sync.Mutex
	seen map[string]weak.Pointer[version] // by table; saves listing and parsing while a caller holds that Table
}

func openDirectory(c Config) (Catalog, error) {
	warehouse, err := storage.Dir(c.Warehouse)
	if err != nil {
		return nil, err
	}
	stores := storage.New(storage.Options{Kerberos: c.Kerberos, Confined: !storage.IsLocal(c.Warehouse)})
	d := &directory{
		root:   strings.Join(append([]string{warehouse}, c.levels()...), "/"),
		stores: stores, files: stores.Files(nil), log: c.Log, seen: map[string]weak.Pointer[version]{},
	}
	d.marked.Store(c.InUse)
	return d, nil
}

// markerName is a file that tells a warehouse from its bare mount point.
const markerName = ".sluice-warehouse"

// mark follows the first sight of a table.
func (d *directory) mark(ctx context.Context) error {
	if d.marked.Load() {
		return nil
	}
	err := d.files.Replace(ctx, d.root+"/"+markerName, nil)
	d.marked.Store(err == nil)
	return err
}

// checkMounted fails if a warehouse that has had tables is not there.
func (d *directory) checkMounted(ctx context.Context) error {
	if !d.marked.Load() {
		return nil
	}
	_, err := d.files.ReadAll(ctx, d.root+"/"+markerName)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the warehouse %s has lost its file %s; mount the volume or, if you deleted the tables, create that file again", d.root, markerName)
	}
	return err
}

func (d *directory) Close() { d.stores.Close() }

func (d *directory) Check(ctx context.Context) error {
	if err := d.checkMounted(ctx); err != nil {
		return err
	}
	probe := d.root + "/" + storage.TempName()
	if err := d.files.CreateExclusive(ctx, probe, []byte("first")); err != nil {
		return fmt.Errorf("write to the warehouse %s: %w; check that it is right, and that this node may write there", d.root, err)
	}
	err := d.files.CreateExclusive(ctx, probe, []byte("second"))
	if err == nil {
		err = storage.ErrNotExclusive
	} else if errors.Is(err, fs.ErrExist) {
		err = d.files.List(ctx, d.root, func(string) error { return nil })
	}
	if err := errors.Join(err, d.files.Delete(ctx, probe)); err != nil {
		return fmt.Errorf("check the warehouse %s: %w", d.root, err)
	}
	return nil
}

func (d *directory) versions(name string) versions {
	return versions{d.files, d.root + "/" + name + "/metadata"}
}

func (d *directory) table(name string, v *version) *Table {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.seen[name] = weak.Make(v)
	return &Table{Name: name, Metadata: v.Metadata, Files: d.files, version: v}
}

// lastSeen returns an empty version if there is none.
func (d *directory) lastSeen(name string) *version {
	d.mu.Lock()
	defer d.mu.Unlock()
	if v := d.seen[name].Value(); v != nil {
		return v
	}
	return new(version)
}

func (d *directory) Load(ctx context.Context, name string) (*Table, error) {
	v, err := d.current(ctx, name)
	if err == nil {
		err = d.mark(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("load table %s: %w", name, err)
	}
	return d.table(name, v), nil
}

// Find finds nothing: a table in a directory cannot be renamed, since its metadata has absolute locations.
func (d *directory) Find(context.Context, string) (*Table, error) { return nil, ErrNoRenames }

func (d *directory) current(ctx context.Context, name string) (*version, error) {
	if !validName(name) {
		return nil, errors.New("want a name without slashes")
	}
	known := d.lastSeen(name)
	file, err := d.versions(name).newest(ctx, known.versionFile)
	if errors.Is(err, ErrNoTable) {
		return nil, cmp.Or(d.checkMounted(ctx), err)
	} else if err != nil {
		return nil, err
	}
	v, err := d.versions(name).read(ctx, file, known)
	if err == nil && !storage.SameDir(v.Location, d.root+"/"+name) { // maintenance would delete the original's files
		return nil, fmt.Errorf("it was copied or moved from %.300q, where its metadata still points; set warehouse to that place", v.Location)
	}
	return v, err
}

func (d *directory) Create(ctx context.Context, name string, schema *iceberg.Schema, spec iceberg.PartitionSpec, properties map[string]string) (*Table, error) {
	var v *version
	_, err := d.current(ctx, name)
	if errors.Is(err, ErrNoTable) {
		var first document
		if first, err = newDocument(d.root+"/"+name, schema, spec, properties, time.Now()); err == nil {
			v, err = d.publish(ctx, name, versionFile{}, first)
		}
	} else if err == nil {
		err = fs.ErrExist
	}
	if errors.Is(err, fs.ErrExist) {
		err = fmt.Errorf("%w: it exists", ErrConflict)
	} else if err == nil {
		err = d.mark(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("create table %s: %w", name, err)
	}
	return d.table(name, v), nil
}

func (d *directory) Commit(ctx context.Context, base *Table, change Change) (*Table, error) {
	for range maxAttempts {
		v, err := d.commit(ctx, base, change)
		if err == nil {
			return d.table(base.Name, v), nil
		}
		if !errors.Is(err, fs.ErrExist) {
			return nil, fmt.Errorf("commit to table %s: %w", base.Name, err)
		}
	}
	return nil, fmt.Errorf("commit to table %s: %w %d times in a row", base.Name, ErrConflict, maxAttempts)
}

func (d *directory) commit(ctx context.Context, base *Table, change Change) (*version, error) {
	current, err := d.current(ctx, base.Name)
	if err != nil {
		return nil, err
	}
	if err := change.conflict(&base.Metadata, &current.Metadata); err != nil {
		return nil, err
	}
	next, dropped, err := current.next(change, d.versions(base.Name).location(current.versionFile), time.Now())
	if err != nil {
		return nil, err
	}
	v, err := d.publish(ctx, base.Name, current.versionFile, next)
	if err == nil && strings.EqualFold(next.Properties["write.metadata.delete-after-commit.enabled"], "true") {
		d.deleteOld(ctx, base.Name, dropped)
	}
	return v, err
}

// publish writes the version after parent, and the hint. It fails with fs.ErrExist if another writer came first.
func (d *directory) publish(ctx context.Context, name string, parent versionFile, next document) (*version, error) {
	all := d.versions(name)
	written, err := all.write(ctx, parent.number+1, next)
	if err != nil {
		return nil, err
	}
	file, err := all.newest(ctx, parent)
	if err != nil {
		return nil, fmt.Errorf("update %s: %v", hintName, err) // matches nothing: the version is written
	}
	if file == written.versionFile {
		return written, nil
	}
	// Either others have built on it already, or its number was free only because it had been used and deleted.
	newest, err := all.read(ctx, file, written)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(newest.MetadataLog, func(e logEntry) bool {
		return e.TimestampMs == written.UpdatedMs && path.Base(e.File) == path.Base(all.location(written.versionFile))
	}) {
		return nil, fmt.Errorf("other writers have reached version %d, which may not include this version %d", file.number, written.number)
	}
	return written, nil
}

// deleteOld stops at a failure, so that no gap follows the file that stays.
func (d *directory) deleteOld(ctx context.Context, name string, dropped []logEntry) {
	for _, entry := range dropped {
		file := path.Base(entry.File)
		if !versionName.MatchString(file) {
			continue
		}
		if err := d.files.Delete(ctx, d.versions(name).dir+"/"+file); err != nil {
			d.log.Warn("old table metadata was not deleted", "table", name, "err", err)
			return
		}
	}
}
