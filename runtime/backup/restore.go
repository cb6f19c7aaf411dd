package backup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/encoding/sparse"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/internal/migrate"
)

// Summary describes a backup that was written, verified or restored.
type Summary struct {
	Node      string    `json:"node,omitempty"`
	Version   string    `json:"version,omitempty"`
	Store     string    `json:"store"` // its id
	Taken     time.Time `json:"taken"`
	Clustered bool      `json:"clustered"`
	Logs      int       `json:"logs"`
	Bytes     int64     `json:"bytes"`
	// OffsetGap is by how much the offsets of a restored node jump, at least.
	OffsetGap int64 `json:"offsetGap,omitempty"`
	// OffsetGapMax is the widest gap in a user's topic.
	OffsetGapMax int64 `json:"offsetGapMax,omitempty"`
	// EncryptionKey is the id of the key that an encrypted backup needs.
	EncryptionKey string `json:"encryptionKey,omitempty"`
	// Authenticated reports whether the backup was decrypted, which proves it unchanged.
	Authenticated bool `json:"authenticated,omitempty"`
	// Rehearsal reports a restore with RestoreOptions.Rehearse.
	Rehearsal bool `json:"rehearsal,omitempty"`
}

func summaryOf(h Header, r *reader) Summary {
	return Summary{
		Node: h.Node, Version: h.Version, Store: h.Store.ID, Taken: h.Store.Taken, Clustered: h.Store.Clustered, Logs: h.Store.Logs, Bytes: r.offset,
		EncryptionKey: r.wrapped.KeyID, Authenticated: r.stream != nil,
	}
}

// Progress is told how many bytes of a backup have been read, and about how many it has.
type Progress func(done, total int64)

// meter reports the progress of a reader, and ends it when ctx is done.
type meter struct {
	ctx         context.Context
	r           io.Reader
	progress    Progress // may be nil
	done, total int64    // total is negative until the header is read
}

func (m *meter) Read(b []byte) (int, error) {
	n, err := m.r.Read(b)
	if m.ctx.Err() != nil {
		return 0, m.ctx.Err()
	}
	if m.done += int64(n); m.progress != nil && m.total >= 0 {
		m.progress(m.done, max(m.done, m.total))
	}
	return n, err
}

func openMetered(ctx context.Context, from io.Reader, progress Progress) (*reader, Header, error) {
	m := &meter{ctx: ctx, r: from, progress: progress, total: -1}
	r, h, err := newReader(m)
	m.total = h.Store.Bytes
	return r, h, err
}

// Describe reads only the header of a backup.
func Describe(from io.Reader) (Summary, error) {
	r, h, err := newReader(from)
	if err != nil {
		return Summary{}, err
	}
	return summaryOf(h, r), nil
}

// Verify reads a backup to its end and checks every checksum.
func Verify(ctx context.Context, from io.Reader, progress Progress) (Summary, error) {
	return VerifyWithKeys(ctx, from, nil, progress)
}

// VerifyWithKeys is Verify, and also authenticates an encrypted backup unless keys is nil.
func VerifyWithKeys(ctx context.Context, from io.Reader, keys *encryption.Keyring, progress Progress) (Summary, error) {
	r, h, err := openMetered(ctx, from, progress)
	if err == nil && keys != nil && r.encrypted() {
		err = r.unlock(keys)
	}
	if err != nil {
		return Summary{}, err
	}
	if err := r.copyTo(discard{}); err != nil {
		return Summary{}, err
	}
	return summaryOf(h, r), nil
}

type discard struct{}

func (discard) Set([]persistence.KV) error { return nil }

func (discard) File(_ string, content io.Reader) error {
	return sparse.Each(content, make([]byte, 8<<10), func(int64, []byte) error { return nil })
}

// restoring is the target of a restore.
type restoring struct{ *persistence.Restore }

// File replaces the hashes by which a source recognizes its own position file. That file
// has moved on since the backup, and would pass for one written by Flume and be believed:
// the source would skip the lines that were lost with the data directory.
func (r restoring) File(name string, content io.Reader) error {
	if name == inventoryFile {
		return discard{}.File(name, content)
	}
	if hashes, _ := path.Match("agents/*/*/*.sha256", name); hashes {
		if _, err := io.Copy(io.Discard, content); err != nil {
			return err
		}
		content = strings.NewReader("restored\n")
	}
	if strings.HasPrefix(name, stagingDir+"/") {
		return r.EncryptedFile(name, content)
	}
	if r.Cipher() != nil && encryptedByLine(name) {
		content = encryption.MapLines(content, r.Cipher().SealLine)
	}
	return r.Restore.File(name, content)
}

// RestoreOptions are the settings of Restore.
type RestoreOptions struct {
	KeepOffsets bool // see persistence.RestoreOptions
	Progress    Progress
	Log         *slog.Logger

	// Keys decrypt an encrypted backup, and their active key encrypts the new directory.
	Keys *encryption.Keyring
	// Encrypt allows a plain backup with Keys. It is never implied: whoever expects an
	// authenticated backup must not be served another.
	Encrypt bool
	// Decrypt makes the new directory a plain one.
	Decrypt bool
	// Rehearse makes a directory whose node runs no topologies, and meets only other such nodes.
	Rehearse bool
	// OffsetGap, if set, is how many offsets each partition of a user's topic skips.
	OffsetGap *int64
	// Disks are more directories, new or empty, over which the partitions are spread.
	Disks []string
}

// storeOptions unlocks r, and returns the options of the new store.
func (o RestoreOptions) storeOptions(r *reader) (persistence.RestoreOptions, error) {
	to := persistence.RestoreOptions{
		Options: persistence.Options{Log: o.Log, Keys: o.Keys, Disks: o.Disks, MainDiskLogs: broker.MainDiskLogs(), Migrations: migrate.Steps()},
		Extra:   append([]string{stagingDir}, nodeFiles...), KeepOffsets: o.KeepOffsets,
	}
	if o.Decrypt {
		to.Keys = nil
	}
	switch {
	case o.Encrypt && to.Keys == nil:
		return to, encryption.KeyErrorf("--encrypt needs --encryption-key-file, and excludes --decrypt")
	case r.encrypted():
		if err := r.unlock(o.Keys); err != nil {
			return to, err
		}
		to.Source = r.stream.cipher
	case to.Keys != nil && !o.Encrypt:
		return to, encryption.KeyErrorf("a key file is given, but the backup is not encrypted: pass --encrypt for an encrypted data directory, or --decrypt for a plain one")
	}
	return to, nil
}

// Restore makes dir a data directory with the contents of a backup. dir must be missing or
// empty, and is so again after an error.
func Restore(ctx context.Context, from io.Reader, dir string, o RestoreOptions) (Summary, error) {
	if err := errors.Join(checkOwner(dir), lineage.CheckFixedGap(o.OffsetGap, o.KeepOffsets)); err != nil {
		return Summary{}, err
	}
	for _, disk := range o.Disks {
		if err := checkOwner(disk); err != nil {
			return Summary{}, err
		}
	}
	r, h, err := openMetered(ctx, from, o.Progress)
	if err != nil {
		return Summary{}, err
	}
	if h.Store.Clustered && o.OffsetGap != nil && *o.OffsetGap == 0 {
		return Summary{}, errors.New("a member of a cluster needs an --offset-gap above 0: its replicas may have gone further")
	}
	options, err := o.storeOptions(r)
	if err != nil {
		return Summary{}, err
	}
	if h.countsDeadBytes {
		h.Store.Bytes = 0 // its zeros take no space, so only the attempt shows whether it fits
	}
	var gaps map[string]int64
	options.Gaps = func(store *persistence.Store) map[string]int64 {
		gaps = broker.RestoreGaps(store, o.gap(h.Store.Taken))
		return gaps
	}
	to, err := persistence.BeginRestore(dir, h.Store, options)
	if err != nil {
		return Summary{}, err
	}
	if err := r.copyTo(restoring{to}); err != nil {
		return Summary{}, errors.Join(err, to.Abort())
	}
	if err := to.Set(append(broker.RestoreMarks(h.Store.Taken, o.Rehearse), broker.GapMark(o.gap(h.Store.Taken)))); err != nil {
		return Summary{}, errors.Join(err, to.Abort())
	}
	s := summaryOf(h, r)
	s.Rehearsal = o.Rehearse
	if s.OffsetGap, err = to.Finish(); err != nil {
		return Summary{}, errors.Join(err, to.Abort())
	}
	if sizes := slices.Collect(maps.Values(gaps)); len(sizes) > 0 {
		s.OffsetGap, s.OffsetGapMax = slices.Min(sizes), slices.Max(sizes)
	}
	return s, nil
}

func (o RestoreOptions) gap(taken time.Time) lineage.Gap {
	if o.KeepOffsets {
		return lineage.Gap{Fixed: new(int64)}
	}
	return lineage.Gap{Unseen: time.Since(taken), Fixed: o.OffsetGap}
}
