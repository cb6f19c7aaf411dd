package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// Store reads and writes the files of this package.
type Store struct {
	Tier *tierstore.Tier
	// Cipher returns that of the node's data directory, and Keys the operator's keys. Both may return nil.
	Cipher func() *encryption.Cipher
	Keys   func() (*encryption.Keyring, error)
}

// envelope is a stored catalog. An encrypted one is sealed like a backup of the node that wrote it.
type envelope struct {
	Catalog json.RawMessage `json:"catalog,omitempty"`
	Keys    string          `json:"keys,omitempty"`
	Sealed  []byte          `json:"sealed,omitempty"`
}

// catalogFile is the name of a stored catalog.
type catalogFile struct {
	in      tierstore.IncarnationID
	written int64 // ms
	nonce   uint32
	suffix  string // of an incomplete file
}

const catalogFormat = "catalog-%013d-%08x"

func (f catalogFile) name() string {
	return f.in.String() + "/" + fmt.Sprintf(catalogFormat, f.written, f.nonce) + f.suffix
}

// catalogs lists the complete catalogs of an incarnation, the newest first, and the remains of others.
func (s Store) catalogs(ctx context.Context, in tierstore.IncarnationID) (complete, partial []catalogFile, err error) {
	list, err := s.Tier.List(ctx, in.String())
	for _, file := range list {
		f := catalogFile{in: in}
		switch n, _ := fmt.Sscanf(file.Name, catalogFormat+"%s", &f.written, &f.nonce, &f.suffix); n {
		case 2:
			complete = append(complete, f)
		case 3:
			partial = append(partial, f)
		}
	}
	slices.SortFunc(complete, func(a, b catalogFile) int { return cmp.Compare(b.written, a.written) })
	return complete, partial, err
}

func (s Store) deleteCatalogs(ctx context.Context, files []catalogFile) error {
	for _, f := range files {
		if err := s.Tier.Delete(ctx, f.name()); err != nil {
			return err
		}
	}
	return nil
}

// Put stores c twice, so that one damaged file does not prevent a restore, and deletes its predecessors.
// confirm is called once they are listed.
func (s Store) Put(ctx context.Context, c Catalog, confirm func() error) error {
	in, cipher := c.Incarnations[0].ID, s.Cipher()
	if cipher == nil && slices.ContainsFunc(c.Incarnations, func(in Incarnation) bool { return in.Key != nil }) {
		return errors.New("the tier is encrypted and this node is not, so the catalog would expose its key: encrypt every node")
	}
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	stored := envelope{Catalog: text}
	if cipher != nil {
		cipher = cipher.Frozen()
		stored = envelope{Keys: cipher.Wrapped().String(), Sealed: cipher.Seal(nil, text, catalogContext(in))}
	}
	old, partial, err := s.catalogs(ctx, in)
	if err == nil {
		err = confirm()
	}
	if err != nil {
		return err
	}
	written := time.Now().UnixMilli()
	if len(old) > 0 {
		written = max(written, old[0].written+1)
	}
	for range 2 {
		if err := s.Tier.PutDocument(ctx, catalogFile{in: in, written: written, nonce: rand.Uint32()}.name(), nil, stored); err != nil {
			return err
		}
	}
	return s.deleteCatalogs(ctx, append(old, partial...))
}

func catalogContext(in tierstore.IncarnationID) []byte { return []byte("catalog " + in.String()) }

func (s Store) getCatalog(ctx context.Context, f catalogFile) (c Stored, err error) {
	var stored envelope
	if err := s.Tier.GetDocument(ctx, f.name(), nil, &stored); err != nil {
		return c, err
	}
	if stored.Keys != "" {
		stored.Catalog, err = s.unseal(f.in, stored)
	}
	if err == nil {
		err = json.Unmarshal(stored.Catalog, &c.Catalog)
	}
	if err != nil {
		return c, fmt.Errorf("%s: %w", f.name(), err)
	}
	c.upgrade()
	c.In, c.Written = f.in, time.UnixMilli(f.written).UTC()
	if wrapped, err := encryption.ParseWrapped(stored.Keys); err == nil {
		c.KeyID = wrapped.KeyID
	}
	return c, nil
}

func (s Store) unseal(in tierstore.IncarnationID, stored envelope) ([]byte, error) {
	wrapped, err := encryption.ParseWrapped(stored.Keys)
	if err != nil {
		return nil, err
	}
	keys, err := s.Keys()
	if err != nil {
		return nil, err
	}
	cipher, err := wrapped.Unwrap(keys)
	if err != nil {
		return nil, err
	}
	return cipher.Open(nil, stored.Sealed, catalogContext(in))
}

// Check fails unless this node's store is the one in which an incarnation was published.
func (s Store) Check(ctx context.Context, in tierstore.IncarnationID) error {
	list, err := s.Tier.List(ctx, in.String())
	if err == nil && len(list) == 0 {
		return fmt.Errorf("the tier that this node sees has nothing in %s/: %w", in, ErrOtherStore)
	}
	return err
}

// ErrOtherStore matches the error of Check for a store that answers.
var ErrOtherStore = errors.New("give every node the same --tier, and for file:// the same mounted volume")

// Stored is a catalog that was read.
type Stored struct {
	Catalog
	In      tierstore.IncarnationID
	Written time.Time
	KeyID   string // of the key that it needs; "" if none
	// Damaged is when the newest catalog was written, if that is damaged and this is an older one.
	Damaged time.Time
}

// Get returns the newest readable catalog of an incarnation, or fs.ErrNotExist.
func (s Store) Get(ctx context.Context, in tierstore.IncarnationID) (c Stored, err error) {
	for range tierstore.Attempts {
		files, _, failed := s.catalogs(ctx, in)
		if len(files) == 0 {
			return c, cmp.Or(failed, fmt.Errorf("the catalog of %s: %w", in, fs.ErrNotExist))
		}
		for i, f := range files {
			if i > 0 && f.written != files[i-1].written && !errors.Is(err, tierstore.ErrDamaged) {
				break // a wrong key or a failed request is no reason to go back in time
			}
			if c, err = s.getCatalog(ctx, f); err == nil {
				if f.written != files[0].written {
					c.Damaged = time.UnixMilli(files[0].written).UTC()
				}
				return c, nil
			}
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return c, err
}

// Written returns the time of an incarnation's newest catalog; zero if it has none.
func (s Store) Written(ctx context.Context, in tierstore.IncarnationID) (time.Time, error) {
	files, _, err := s.catalogs(ctx, in)
	if len(files) == 0 {
		return time.Time{}, err
	}
	return time.UnixMilli(files[0].written).UTC(), nil
}

// Delete deletes all that this package keeps in an incarnation. confirm is called once the catalogs are listed.
func (s Store) Delete(ctx context.Context, in tierstore.IncarnationID, confirm func() error) error {
	complete, partial, err := s.catalogs(ctx, in)
	if err == nil {
		err = confirm()
	}
	if err == nil {
		err = s.deleteCatalogs(ctx, append(complete, partial...))
	}
	if err == nil {
		err = s.Tier.Purge(ctx, statusDir(in), ctx.Err)
	}
	if err != nil {
		return err
	}
	return s.Tier.Delete(ctx, originName(in))
}
