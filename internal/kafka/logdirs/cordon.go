package logdirs

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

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
