package taildir

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// This file reads what earlier releases have left in the source's folder.
//
// Their checkpoints need no conversion: they lack fields of tailData (born, tail, read, mtime, packed,
// matched), and each of those counts as unknown when it is zero.

// ranWithoutReceipt reports whether a release that keeps neither receipt nor backlog has written the
// position file since the receipt was saved. The saved backlog would then repeat what that has delivered.
func ranWithoutReceipt(last receipt, wrote *fileio.OwnWrites) bool {
	return last.Written && wrote.Known && !wrote.HasHash(last.Hash)
}

// upgradeFacts replaces the facts that come from the receipt, if an earlier release has left none.
func (ps *positions) upgradeFacts(facts *positionFacts, last receipt, wrote *fileio.OwnWrites) {
	if last.Path == "" {
		facts.moved = wrote.Moved(ps.path)
		facts.sameDir = ps.sameDirWithoutReceipt()
	}
}

// sameDirWithoutReceipt is positionFacts.sameDir for the store of an earlier release, which
// only shows when it last tried to write the file.
func (ps *positions) sameDirWithoutReceipt() bool {
	dir := filepath.Dir(ps.writer.receipt.Path)
	hashes, err := os.Stat(filepath.Join(ps.dir, hashesFile))
	born := birthAt(dir)
	if err != nil || born == 0 || time.Unix(0, born).After(hashes.ModTime()) {
		return false
	}
	if file, err := os.Stat(ps.path); err == nil {
		return !file.ModTime().Before(hashes.ModTime())
	}
	if unfinished, _ := fs.Glob(os.DirFS(dir), ".sluice-*.tmp"); len(unfinished) > 0 {
		return false // a kill may have interrupted the first write
	}
	// An old directory may be an image's, or never have been writable. Not so if the store was made in it.
	info, err := os.Stat(dir)
	if err != nil {
		return false
	}
	outer, _ := fileio.IDOf(info)
	inner, _ := fileio.IDOf(hashes)
	return outer.Dev == inner.Dev && strings.HasPrefix(ps.dir, filepath.Join(dir, "sluice-"))
}

// lastPositionWrite is when the source last tried to write the position file. For a release that did
// not check for rotated logs, that counts as the last check. ran is false at a first start.
func lastPositionWrite(dir string) (_ time.Time, ran bool) {
	hashes, err := os.Stat(filepath.Join(dir, hashesFile))
	if err != nil {
		return time.Time{}, false
	}
	return hashes.ModTime(), true
}

// oldPrints are the finished logs as an earlier release has saved them: the length and sum of
// fingerprints. The first start adds the files that have them to finishedLogs.
type oldPrints [][2]uint64

// hasOldPrint reports whether m is among oldPrints. For a file from after the last run, one that may be of a header does not count.
func (r *rotations) hasOldPrint(m found, afterLastRun bool) bool {
	return slices.ContainsFunc(r.oldPrints, func(p [2]uint64) bool {
		head, _ := r.files.inodes.head(filepath.Dir(m.path), m) // empty after an error
		if p[0] > printMax || !head.has(fingerprint{n: int(p[0]), sum: p[1]}) {
			return false
		}
		return !afterLastRun || !r.files.byPath[r.originalOf(m.path)].has(checksumAt(0, head.bytes[:p[0]]))
	})
}
