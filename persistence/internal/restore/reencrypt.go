package restore

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/check"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A restore that is encrypted at either end rewrites every segment: the new store has
// data keys of its own, or none. Frames move when they gain or lose their encryption, so
// the index entries and positions in Badger, which is restored first, are updated too.

// reencrypts reports whether segments are rewritten instead of copied.
func (r *Restore) reencrypts() bool { return r.opt.Source != nil || r.dir.Cipher != nil }

// Cipher returns what encrypts the new store, or nil. File encrypts only segments with it.
func (r *Restore) Cipher() *encryption.Cipher { return r.dir.Cipher }

var segmentName = regexp.MustCompile(`^segments/([0-9a-f]{8})(?:/g[0-9a-f]{8}|/packs)?/([0-9a-f]{8})\.seg$`)

func parseSegmentName(name string) (segmentID, error) {
	parts := segmentName.FindStringSubmatch(name)
	if parts == nil {
		return segmentID{}, fmt.Errorf("the backup holds a file %.200q, which is not a segment", name)
	}
	number := func(hex string) uint32 {
		n, _ := strconv.ParseUint(hex, 16, 32) // segmentName has matched
		return uint32(n)
	}
	return segmentID{number(parts[1]), number(parts[2])}, nil
}

// reencryptSegment converts each frame in memory, so that no plaintext reaches the disk.
func (r *Restore) reencryptSegment(seg segmentID, at *disks.Placement, path string, content io.Reader) error {
	gid, id := seg.gid, seg.number
	if folder := filepath.Dir(path); r.log == nil || r.log.Folder() != folder {
		var err error
		if r.log, err = segment.OpenFolder(r.dir.Files, folder, gid, segment.Options{Bytes: math.MaxInt64, Cipher: r.dir.Cipher, Placement: at}); err != nil {
			return err
		}
	}
	defer r.dir.Files.Forget(gid)
	if err := os.MkdirAll(filepath.Join(r.dir.Path, movesFolder), 0o700); err != nil {
		return err
	}
	table, err := os.OpenFile(movesFile(r.dir, gid, id), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	moves := bufio.NewWriter(table)
	err = r.log.Import(id, content, r.opt.Source, func(f *segment.Frame, was segment.Place) error {
		_, err := moves.Write(appendMove(moves.AvailableBuffer(), was, f.At))
		return err
	})
	if err := errors.Join(err, moves.Flush(), table.Close()); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return errors.Join(r.log.Sync(), r.movePosition(gid, r.log.End()))
}

// movePosition updates the log's position if it is in this segment: a snapshot ends there.
func (r *Restore) movePosition(gid uint32, end segment.Position) error {
	return r.db.Update(keys.Log(gid, keys.Position), func(_, value []byte) ([]byte, error) {
		p, err := layout.DecodePosition(value)
		if err != nil || p.Segment != end.Segment {
			return nil, err
		}
		p.Offset, p.CRC = end.Offset, end.CRC
		return layout.AppendPosition(nil, p), nil
	})
}

// verifyReencrypted reads every batch of the new store.
func (r *Restore) verifyReencrypted(logs []*index.Log) error {
	if !r.reencrypts() {
		return nil
	}
	for _, l := range logs {
		_, losses, err := check.Log(l, nil)
		if err != nil {
			return err
		}
		if len(losses) > 0 {
			return &health.ErrDamaged{Dir: r.dir.Path, Doubts: losses}
		}
	}
	return nil
}
