package serverprops

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/kafka/logdirs"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
)

// ImageData is the data directory that sluice's image sets in SLUICE_DATA.
const ImageData = "/var/lib/sluice"

// volumes are where users of Kafka's images mount their data, each with the log directory in it.
var volumes = []struct{ mount, dir string }{
	{"/var/lib/kafka/data", "/var/lib/kafka/data"}, {"/var/lib/kafka", "/var/lib/kafka/data"},
	{"/bitnami/kafka/data", "/bitnami/kafka/data"}, {"/bitnami/kafka", "/bitnami/kafka/data"}, {"/bitnami", "/bitnami/kafka/data"},
	{"/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"}, {"/tmp/kafka-logs", "/tmp/kafka-logs"},
}

// kafkaFiles are found only in a log directory of Apache Kafka.
var kafkaFiles = []string{
	"meta.properties", "bootstrap.checkpoint", "__cluster_metadata-0", "recovery-point-offset-checkpoint", "replication-offset-checkpoint", ".kafka_cleanshutdown",
}

// kafkaFile is the name of one of Kafka's files in dir, or "".
func kafkaFile(dir string) string {
	for _, name := range kafkaFiles {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return name
		}
	}
	return ""
}

// CheckDirectories refuses directories that hold Kafka's own data, unless one of them
// has a sluice store already.
func CheckDirectories(dirs ...string) error {
	if slices.ContainsFunc(dirs, storedir.Exists) {
		return nil
	}
	for _, dir := range dirs {
		if name := kafkaFile(dir); name != "" {
			return fmt.Errorf("%s holds Apache Kafka's data (%s), which sluice neither reads nor changes; "+
				"pass --data with an empty directory (in a container, mount an empty volume), and copy the topics with sluice import kafka-logs", dir, name)
		}
	}
	return nil
}

// dataDirectory divides log.dirs into the main directory and data disks.
// Without any the usual default stays: Kafka's is in /tmp.
func (t *translation) dataDirectory() {
	key := "log.dirs"
	if t.values[key] == "" {
		key = "log.dir"
	} else {
		t.noEffect(t.Line("log.dir"), "log.dirs overrides it")
	}
	named := configs.Members(t.values[key])
	for i, dir := range named {
		named[i] = filepath.Clean(dir)
	}
	defer t.dropUnusedCordons(named)
	dirs := named
	if t.Variables {
		dirs = containerDirectories(t.in, named, cmp.Or(t.values["node.id"], t.values["broker.id"]))
	}
	stores := slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return !storedir.Exists(dir) })
	if t.given("data") || len(stores) > 0 { // otherwise CheckDirectories refuses them
		for _, dir := range dirs {
			if kafkaFile(dir) != "" {
				t.add(nil, Noted, codeDiffers, topologies.Warning, dir+" holds Apache Kafka's data, which sluice neither reads nor changes", "")
			}
		}
	}
	if len(dirs) == 0 || t.overridden("data", key) {
		t.noEffect(t.Line(metadataDirKey), "the metadata is in the directory of --data")
		return
	}
	t.Directories = dirs
	if len(stores) > 1 {
		t.fail(key, "several directories hold a sluice store: "+strings.Join(stores, ", "), "choose one with --data")
	}
	dir := t.mainDirectory(stores, dirs, named)
	switch {
	case dir != dirs[0] && !slices.Contains(named, dir):
		t.add(t.Line(key), Noted, codeDiffers, topologies.Warning, fmt.Sprintf("the data stays in %s, which has the node's store, and %s is not used", dir, dirs[0]), "move it while the node is stopped")
	case len(named) > 0 && !slices.Contains(named, dir):
		t.note(key, "%s is on no volume, so the data goes to %s", named[0], dir)
	default:
		t.dataDisks(key, dir, named)
	}
	t.set("data", dir, key)
}

func mountPoints(in Input) (mounts []string) {
	table, _ := os.ReadFile(filepath.Join(in.Root, "/proc/self/mountinfo")) // only Linux has it
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 4 && fields[4] != "/" {
			mounts = append(mounts, filepath.Join(in.Root, strings.ReplaceAll(fields[4], `\040`, " ")))
		}
	}
	return mounts
}

func onVolume(mounts []string, dir string) bool {
	return slices.ContainsFunc(mounts, func(mount string) bool { return strings.HasPrefix(dir+"/", mount+"/") })
}

// containerDirectories are the places for data, the best first: those on a volume outlast the container.
func containerDirectories(in Input, named []string, id string) (dirs []string) {
	mounts := mountPoints(in)
	add := func(dir string) {
		if dir = filepath.Clean(dir); !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	for _, dir := range named {
		if onVolume(mounts, dir) {
			add(dir)
		}
	}
	for _, v := range volumes {
		if slices.Contains(mounts, filepath.Join(in.Root, v.mount)) {
			add(filepath.Join(in.Root, v.dir))
		}
	}
	if slices.Contains(mounts, filepath.Join(in.Root, "/kafka")) || slices.Contains(mounts, filepath.Join(in.Root, debeziumData)) {
		if _, ok := parseID(id); !ok {
			id = "1"
		}
		add(filepath.Join(in.Root, debeziumData, id)) // brokers may share the volume
		// Those of wurstmeister's image are listed so that Kafka's data in them is noticed.
		others, _ := filepath.Glob(filepath.Join(in.Root, "/kafka/kafka-logs*"))
		for _, dir := range others {
			if kafkaFile(dir) != "" {
				add(dir)
			}
		}
	}
	if in.Environ["SLUICE_DATA"] == ImageData {
		add(filepath.Join(in.Root, ImageData))
	}
	for _, dir := range named {
		add(dir)
	}
	return dirs
}

const metadataDirKey = "metadata.log.dir"

// BelongsToKafka reports whether dir has Apache Kafka's data, and is no data disk yet.
func BelongsToKafka(dir string) bool { return kafkaFile(dir) != "" && !isDataDisk(dir) }

func isDataDisk(dir string) bool {
	_, is := storedir.MainOf(dir)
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
