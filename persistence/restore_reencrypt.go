package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"regexp"
	"strconv"

	badger "github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A restore that is encrypted at either end rewrites every segment: the new store has
// data keys of its own, or none. Frames move when they gain or lose their encryption, so
// the index entries and positions in Badger, which is restored first, are updated too.

// reencrypts reports whether segments are rewritten instead of copied.
func (r *Restore) reencrypts() bool { return r.opt.Source != nil || r.dir.cipher != nil }

// Cipher returns what encrypts the new store, or nil. File encrypts only segments with it.
func (r *Restore) Cipher() *encryption.Cipher { return r.dir.cipher }

var segmentName = regexp.MustCompile(`^segments/([0-9a-f]{8})(?:/g([0-9a-f]{8}))?/([0-9a-f]{8})\.seg$`)

// reencryptSegment holds one segment in memory, so that no plaintext reaches the disk.
func (r *Restore) reencryptSegment(name, path string, content io.Reader) error {
	parts := segmentName.FindStringSubmatch(name)
	if parts == nil {
		return fmt.Errorf("the backup holds a file %.200q, which is not a segment", name)
	}
	number := func(hex string) uint32 {
		n, _ := strconv.ParseUint(hex, 16, 32) // 0 without a generation
		return uint32(n)
	}
	gid, gen, id := number(parts[1]), number(parts[2]), number(parts[3])
	r.segment.Reset()
	if _, err := r.segment.ReadFrom(content); err != nil {
		return err
	}
	if err := r.checkSpace(int64(r.segment.Len())); err != nil {
		return err
	}
	if folder := filepath.Dir(path); r.log == nil || r.log.Folder() != folder {
		var err error
		if r.log, err = segment.OpenFolder(r.dir.files, folder, gid, segment.Options{Bytes: math.MaxInt64, Cipher: r.dir.cipher}); err != nil {
			return err
		}
	}
	defer r.dir.files.Forget(gid)
	u := entryUpdate{gid: gid, generation: gen, read: r.db.NewTransaction(false), write: r.db.NewWriteBatch()}
	defer u.read.Discard()
	defer u.write.Cancel()
	if err := r.log.Import(id, r.segment.Bytes(), r.opt.Source, u.moveEntry); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return errors.Join(u.movePosition(r.log.End()), r.log.Sync(), u.write.Flush())
}

// entryUpdate points Badger at the new places of one segment's frames.
type entryUpdate struct {
	gid, generation uint32
	read            *badger.Txn
	write           *badger.WriteBatch
}

// moveEntry updates the entry that points to was. A dead frame has none.
func (u entryUpdate) moveEntry(f *segment.Frame, was segment.Place) error {
	key := frameEntry(f).appendKey(nil, u.gid)
	if u.generation != 0 {
		key = (&generation{number: u.generation}).entryKey(u.gid, frameEntry(f).Last)
	}
	value, err := getFrom(u.read, key)
	if value == nil {
		return err
	}
	e, _, err := decodeEntry(key, value)
	if err != nil || e.at != was {
		return nil // Finish reports a live entry that is damaged
	}
	e.at = f.At
	return u.write.Set(key, e.append(nil, nil))
}

// movePosition updates the log's position if it is in this segment: a snapshot ends there.
func (u entryUpdate) movePosition(end segment.Position) error {
	value, err := getFrom(u.read, logKey(u.gid, 'p'))
	if value == nil {
		return err
	}
	p, err := decodePosition(value)
	if err != nil || p.Segment != end.Segment {
		return err
	}
	p.Offset, p.CRC = end.Offset, end.CRC
	return u.write.Set(logKey(u.gid, 'p'), appendPosition(nil, p))
}

// verifyReencrypted reads every batch of the new store.
func (r *Restore) verifyReencrypted(logs []*Log) error {
	if !r.reencrypts() {
		return nil
	}
	r.segment = bytes.Buffer{}
	for _, l := range logs {
		_, doubts, err := l.inspect()
		if err != nil {
			return err
		}
		if len(doubts) > 0 {
			return &ErrDamaged{Dir: r.dir.path, Doubts: doubts}
		}
	}
	return nil
}
