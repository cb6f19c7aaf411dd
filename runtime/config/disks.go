package config

import (
	"path/filepath"

	"github.com/sluicehq/sluice/topologies/configs"
)

// dataDisks reads directories as log.dirs lists them.
func dataDisks(n *Node, list string) error {
	n.Disks = nil
	for _, dir := range configs.Members(list) {
		absolute, err := filepath.Abs(dir)
		if err != nil {
			return err
		}
		n.Disks = append(n.Disks, absolute)
	}
	return nil
}
