package daemon

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/kafka/logdirs"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/serverprops"
	"github.com/sluicehq/sluice/topologies/configs"
)

// checkDisks runs before anything is written.
func checkDisks(c config.Node) error {
	if err := checkMainDisk(c); err != nil {
		return err
	}
	for _, dir := range c.Disks {
		if dir != c.Dir && serverprops.BelongsToKafka(dir) {
			return badConfig{fmt.Errorf("--disk: %s holds Apache Kafka's data, which sluice neither reads nor changes; name an empty directory", dir)}
		}
	}
	if err := checkCordon(c); err != nil {
		return badConfig{c.ServerProperties.Locate(err, logdirs.CordonConfig)}
	}
	return nil
}

// checkMainDisk keeps a node from starting empty, in the mount point of its main disk or on a data disk.
func checkMainDisk(c config.Node) error {
	if storedir.Exists(c.Dir) {
		return nil
	}
	for _, dir := range directories(c) {
		switch main, isDataDisk := storedir.MainOf(dir); {
		case !isDataDisk:
		case dir == main:
			return fmt.Errorf("the main disk is %w: a data disk is mounted in its place, %s; check which disk is mounted where", persistence.ErrOffline, dir)
		case storedir.Exists(main):
			return badConfig{fmt.Errorf("%s is a data disk of the store in %s; name that directory with --data or in log.dirs", dir, main)}
		default:
			return fmt.Errorf("the main disk is %w: %s is a data disk of the store that was in %s, which is empty or not mounted; "+
				"mount it, or if it is lost for good, empty the node's other directories too", persistence.ErrOffline, dir, main)
		}
	}
	return nil
}

func checkCordon(c config.Node) error {
	return logdirs.CheckCordon(configs.Members(c.Kafka.Configs[logdirs.CordonConfig]), directories(c))
}

func directories(c config.Node) []string { return slices.Concat([]string{c.Dir}, c.Disks) }
