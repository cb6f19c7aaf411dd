package serverprops

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/kafka/logdirs"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies/configs"
)

const metadataDirKey = "metadata.log.dir"

// BelongsToKafka reports whether dir has Apache Kafka's data, and is no data disk yet.
func BelongsToKafka(dir string) bool { return kafkaFile(dir) != "" && !isDataDisk(dir) }

func isDataDisk(dir string) bool {
	_, is := persistence.MainDirectoryOf(dir)
	return is
}

// mainDirectory chooses the one with the store, or else the metadata's, or else the first. A metadata
// directory outside log.dirs is not used: it is sized for no partitions, and the main disk gets some.
func (t *translation) mainDirectory(stores, candidates, named []string) string {
	metadataDir := filepath.Clean(t.values[metadataDirKey])
	main := candidates[0]
	switch {
	case len(stores) > 0:
		main = stores[0]
	case slices.Contains(named, metadataDir) && !t.ephemeral(metadataDir):
		main = metadataDir
	}
	if main != metadataDir {
		t.noEffect(t.Line(metadataDirKey), "the metadata is in the main directory, "+main)
	}
	return main
}

// ephemeral reports whether dir would be lost with the container.
func (t *translation) ephemeral(dir string) bool {
	return t.Variables && !onVolume(mountPoints(t.in), dir)
}

// dataDisks makes the other directories that key names the node's data disks.
func (t *translation) dataDisks(key, main string, named []string) {
	var disks []string
	for _, dir := range named {
		switch {
		case dir == main, slices.Contains(disks, dir):
		case BelongsToKafka(dir): // dataDirectory has warned, or the start is refused
		case t.given("disk"):
			t.note(key, "--disk overrides the entry %s", dir)
		case t.ephemeral(dir) && !isDataDisk(dir):
			t.note(key, "%s is on no volume, and is not used", dir)
		default:
			disks = append(disks, dir)
		}
	}
	if len(disks) > 0 {
		t.set("disk", strings.Join(disks, ","), key)
	}
}

// dropUnusedCordons keeps a file valid that cordons an entry of log.dirs which the node does not use.
func (t *translation) dropUnusedCordons(named []string) {
	used := configs.Members(t.Settings["disk"].Value + "," + t.in.Given["disk"])
	used = append(used, t.Settings["data"].Value, t.in.Given["data"])
	entries := configs.Members(t.Configs[logdirs.CordonConfig])
	kept := slices.DeleteFunc(slices.Clone(entries), func(entry string) bool {
		return slices.Contains(named, filepath.Clean(entry)) && len(logdirs.Cordoned([]string{entry}, used)) == 0
	})
	if len(kept) < len(entries) {
		t.Configs[logdirs.CordonConfig] = strings.Join(kept, ",")
	}
}
