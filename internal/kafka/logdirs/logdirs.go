// Package logdirs has the rules by which a node's disks appear as Kafka's log directories.
package logdirs

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// Replica says where a replica's bytes are. Unlike in Kafka, that can be several directories.
type Replica struct {
	Home     string           // gets its new segments; "" if it is offline
	Moving   bool             // an operator has asked that all of it go to Home
	Segments map[string]int64 // bytes, for each directory that has a segment
	Bytes    int64            // with the batches that are in no segment of its own
	Offsets  int64            // from its log start to its log end
}

// Share is the part of a replica in one directory.
type Share struct {
	Bytes int64
	// Future marks the destination of a move, and OffsetLag estimates what it still lacks.
	Future    bool
	OffsetLag int64
}

// Shares divides the replica among directories. Each byte is in one share, and a future share is
// never the only one.
func (r Replica) Shares() map[string]Share {
	shares := map[string]Share{}
	var elsewhere int64
	for dir, bytes := range r.Segments {
		shares[dir] = Share{Bytes: bytes}
		if dir != r.Home {
			elsewhere += bytes
		}
	}
	if r.Home == "" {
		return shares
	}
	home := Share{Bytes: max(r.Segments[r.Home], r.Bytes-elsewhere)}
	delete(shares, r.Home)
	if r.Moving && len(shares) > 0 {
		missing := float64(elsewhere) / float64(max(elsewhere+home.Bytes, 1))
		home.Future, home.OffsetLag = true, int64(missing*float64(r.Offsets))
	}
	shares[r.Home] = home
	return shares
}

const (
	// CordonConfig is the broker config that lists the cordoned directories.
	CordonConfig = "cordoned.log.dirs"
	// All as its only entry cordons every directory.
	All = "*"
)

// Cordoned returns those of dirs that the entries of CordonConfig name.
func Cordoned(entries, dirs []string) (cordoned []string) {
	for _, dir := range dirs {
		if slices.ContainsFunc(entries, func(entry string) bool { return names(entry, dir) }) {
			cordoned = append(cordoned, dir)
		}
	}
	return cordoned
}

// CheckCordon returns why a node with these directories cannot have the entries.
func CheckCordon(entries, dirs []string) error {
	for _, entry := range entries {
		if entry == All && len(entries) > 1 {
			return fmt.Errorf("when %s is set to *, it must not contain other values", CordonConfig)
		}
		if len(Cordoned([]string{entry}, dirs)) == 0 {
			return fmt.Errorf("%s names %q, which is not a directory of this node; it has %s", CordonConfig, entry, strings.Join(dirs, ", "))
		}
	}
	return nil
}

// names allows for a relative entry, as log.dirs does.
func names(entry, dir string) bool {
	absoluteEntry, entryErr := filepath.Abs(entry)
	absoluteDir, dirErr := filepath.Abs(dir)
	return entry == All || entryErr == nil && dirErr == nil && absoluteEntry == absoluteDir
}
