package config

import (
	"path/filepath"
	"strings"
)

// dataDisks reads directories as log.dirs lists them.
func dataDisks(n *Node, list string) error {
	n.Disks = nil
	for dir := range strings.SplitSeq(list, ",") {
		if dir = strings.TrimSpace(dir); dir == "" {
			continue
		}
		absolute, err := filepath.Abs(dir)
		if err != nil {
			return err
		}
		n.Disks = append(n.Disks, absolute)
	}
	return nil
}
