package taildir

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// The checkpoints are exact and the position file is a copy that lags. But operators steer
// Flume through that file, so a start has to tell their changes from accidents.

// positionFacts is what a start knows of the position file. Taking an accident for an edit repeats or
// skips whole logs, and the opposite only ignores the operator, with a warning. So the file overrules
// the checkpoints only if no fact offers another explanation.
type positionFacts struct {
	// The store, which has the checkpoints.

	// newStore says that the source has never run with this store, as in a move from Flume. The file's
	// entries are then all that is known.
	newStore bool
	// restored says that the store comes from a backup. The file is ahead of it, and would skip lines
	// whose events were lost with the channel.
	restored bool
	// unhashed says that the store has no hashes of what the source wrote, so an edit cannot be told
	// from its own text.
	unhashed bool

	// The file's content.

	// missing says that there is no file. That is how Flume's operators have all logs read again, but a
	// new container has none either.
	missing bool
	// unchanged says that the file is as the last run left it, whether or not that could write it. A
	// read-only file lags for ever, and must not take the logs back at each start.
	unchanged bool
	// own says that the source has written this text. A crash between a write and its receipt leaves that.
	own bool
	// superseded says that the source has certainly written a later text. With own, somebody has put
	// a saved copy back, which is an edit.
	superseded bool
	// leftBehind says that a source wrote the file before positionFile changed. Once the setting is
	// changed back, its stale entries would repeat all that was read since.
	leftBehind bool
	// foreign says that a second reader shares the file. Its positions would skip lines that this source
	// has not read; see claim.
	foreign bool
	// byOther says that a predecessor wrote the file, or that it lists only other logs. A log without an
	// entry is then no request to read it again.
	byOther bool

	// The file's place.

	// moved says that the last run had another path. A new home directory does that too.
	moved bool
	// renamed says that the operator has replaced a positionFile that worked, for the same source. With
	// moved, that is the other way to have Flume read all logs again.
	renamed bool
	// sameDir says that the directory of the last run's file is certainly still there. Otherwise a missing
	// or different file may come from a new container or its image.
	sameDir bool
}

// precedence says how the position file ranks against the checkpoints.
type precedence int

const (
	ignoreFile     precedence = iota
	checkpointsWin            // an entry counts for a log without a checkpoint
	entriesWin                // a checkpoint counts for a log without an entry
	fileWins                  // as in Flume: a log without an entry is new
)

// decide returns the precedence and, if the operator should hear of it, the reason.
func (f positionFacts) decide() (_ precedence, reason string) {
	switch {
	// The first case that applies counts: from what rules an edit out, to what only makes it uncertain.
	case f.restored:
		return ignoreFile, "position file is ignored after a restore"
	case f.foreign:
		return ignoreFile, "position file has the positions of another source, which are ignored"
	case f.newStore:
		return entriesWin, ""
	case f.unchanged:
		return checkpointsWin, ""
	case f.missing:
		return f.decideMissing()
	// The text may be the source's own, which lags behind the checkpoints.
	case f.unhashed, f.own && (!f.superseded || !f.sameDir):
		return checkpointsWin, ""
	case f.leftBehind:
		return ignoreFile, "position file is from before positionFile changed"
	case f.byOther:
		return entriesWin, "position file was written by another source"
	// An entry was certainly put there by somebody, but a missing one may be an accident.
	case !f.sameDir, f.moved && !f.renamed:
		return entriesWin, "position file has changed, but its directory may be a new one"
	}
	return fileWins, "position file was edited or replaced"
}

func (f positionFacts) decideMissing() (_ precedence, reason string) {
	switch {
	case f.moved && f.renamed && f.sameDir:
		return fileWins, "positionFile names a new file"
	case f.moved:
		return checkpointsWin, "position file has a new path, and is missing there"
	case f.sameDir:
		return fileWins, "position file was deleted"
	}
	return checkpointsWin, "position file is missing, but its directory may be a new one"
}

const (
	receiptFile = "taildir-receipt.json"
	// dirMarker is an empty file whose time identifies a directory that has no creation time.
	dirMarker = ".sluice-directory"
)

// receipt is the position file as the source last found or left it. It is saved after
// the file, so it may lag but never claims a write that did not happen.
type receipt struct {
	Path    string `json:"path"`              // absolute; "" if there is no receipt
	Setting string `json:"setting,omitempty"` // positionFile, if the operator chose it
	Source  string `json:"source"`            // AGENT.SOURCE: a rename often changes Setting too, and must repeat nothing
	Dir     string `json:"dir,omitempty"`     // see dirIdentity
	Hash    string `json:"hash,omitempty"`    // of the text; "" if the file was missing
	Written bool   `json:"written,omitempty"` // by the source
	Ignored bool   `json:"ignored,omitempty"` // its entries do not count
	Shared  bool   `json:"shared,omitempty"`  // another source has written to Path
}

// dirIdentity tells dir from a directory that replaces it, as in a new container. It is "" if
// unknown. Device numbers are left out, since they change at a reboot.
func dirIdentity(dir string) string {
	if identity := fileio.DirIdentity(dir); identity != "" {
		return identity
	}
	if marker, err := os.Stat(filepath.Join(dir, dirMarker)); err == nil {
		return fmt.Sprint(marker.ModTime().UnixNano())
	}
	return ""
}

// markDir is dirIdentity, and gives dir an identity if it has none.
func markDir(dir string) string {
	if id := dirIdentity(dir); id != "" {
		return id
	}
	_ = os.WriteFile(filepath.Join(dir, dirMarker), nil, 0o644) // or it stays unknown
	return dirIdentity(dir)
}

func birthAt(path string) int64 {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	return birth(f)
}
