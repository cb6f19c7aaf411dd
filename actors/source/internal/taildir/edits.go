package taildir

// The checkpoints are exact and the position file is a copy that lags. But operators steer
// Flume through that file, so a start has to tell their changes from accidents.

// positionFacts is what a start knows of the position file.
type positionFacts struct {
	newStore bool // the source has never run with this store
	restored bool // the store comes from a backup
	unhashed bool // the store does not say what the source wrote

	missing    bool
	unchanged  bool // as the last run left it, whether or not that could write it
	own        bool // a version of the source's that a crash may have left
	superseded bool // but the source has certainly written a later one
	leftBehind bool // left by a source before positionFile changed
	foreign    bool // the positions of a second reader, which say nothing of this source
	byOther    bool // written by a predecessor, or only about other logs

	moved   bool // the last run had another path
	renamed bool // and that is because the operator replaced a working positionFile
	sameDir bool // the directory of the last run's file is certainly still there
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
	case f.unhashed, f.own && (!f.superseded || !f.sameDir):
		return checkpointsWin, ""
	case f.leftBehind:
		return ignoreFile, "position file is from before positionFile changed"
	case f.byOther:
		return entriesWin, "position file was written by another source"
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
