package tierstore

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
)

// IncarnationID names an Incarnation. It is random, and not 0.
type IncarnationID uint64

func (id IncarnationID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// MarshalText is String.
func (id IncarnationID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText is the inverse of String.
func (id *IncarnationID) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 16, 64)
	if *id = IncarnationID(n); err != nil || id.String() != string(text) {
		return fmt.Errorf("%.40q is not 16 hex digits", text)
	}
	return nil
}

// FileID tells the files of a partition apart. No name is written twice.
type FileID struct {
	Incarnation IncarnationID `json:"incarnation"`
	Term        uint32        `json:"term"` // of the leader that wrote it
	Nonce       uint32        `json:"nonce"`
}

// Partition identifies a partition in the store.
type Partition struct {
	Name    string // for errors
	TopicID [16]byte
	Index   int32
	// Backup selects the copy of its local log, which only a restore reads.
	Backup bool
	// Staged selects the records that a restore keeps in the store while it replaces the log.
	Staged bool
}

// StagingDir has the files of all partitions with Staged.
func StagingDir(in IncarnationID) string { return in.String() + "/staged" }

// BackupSuffix follows the index in the name of a backup's directory.
const BackupSuffix = ".backup"

func (p Partition) dir(in IncarnationID) string {
	if p.Staged {
		return fmt.Sprintf("%s/%x/%d", StagingDir(in), p.TopicID, p.Index)
	}
	dir := fmt.Sprintf("%s/%x/%d", in, p.TopicID, p.Index)
	if p.Backup {
		dir += BackupSuffix
	}
	return dir
}

// files are the files of one lineage of a partition.
type files struct {
	tier *Tier
	Partition
	lineage uint32
}

// What follows the id in a file's name.
const (
	manifestSuffix = ".manifest"
	pageSuffix     = ".page"
	copySuffix     = ".copy" // after either: losing one small file must not cost all records

	objectSuffixFormat = ".%d-%d.records" // its first and last offset
)

const idFormat, idLength = "%08x-%08x-%08x", 3*8 + 2

func newLineage() uint32 { return 1 + rand.Uint32N(math.MaxUint32) }

func (f files) newID(term uint32) FileID {
	return FileID{f.tier.Settings().Incarnations[0].ID, term, rand.Uint32()}
}

func (f files) name(id FileID, suffix string) string {
	return f.dir(id.Incarnation) + "/" + fmt.Sprintf(idFormat, f.lineage, id.Term, id.Nonce) + suffix
}

func (f files) objectName(o Extent) string {
	return f.name(o.ID, fmt.Sprintf(objectSuffixFormat, o.First, o.End-1))
}

// parseName splits the name of a file in a partition's directory. lineage is 0 for a foreign file.
func parseName(in IncarnationID, name string) (lineage uint32, id FileID, suffix string) {
	id.Incarnation = in
	if _, err := fmt.Sscanf(name, idFormat, &lineage, &id.Term, &id.Nonce); err != nil || len(name) < idLength {
		return 0, id, ""
	}
	return lineage, id, name[idLength:]
}
