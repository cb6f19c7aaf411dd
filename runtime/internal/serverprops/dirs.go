package serverprops

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies/configs"
)

// kafkaFiles are found only in a log directory of Apache Kafka.
var kafkaFiles = []string{
	"meta.properties", "bootstrap.checkpoint", "__cluster_metadata-0", "recovery-point-offset-checkpoint", "replication-offset-checkpoint", ".kafka_cleanshutdown",
}

// CheckDirectories refuses directories that hold Kafka's own data, unless one of them
// has a sluice store already.
func CheckDirectories(dirs ...string) error {
	if slices.ContainsFunc(dirs, persistence.Exists) {
		return nil
	}
	for _, dir := range dirs {
		for _, name := range kafkaFiles {
			if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
				return fmt.Errorf("%s holds Apache Kafka's data (%s), which sluice neither reads nor changes; "+
					"pass --data with an empty directory, and copy the topics with MirrorMaker 2", dir, name)
			}
		}
	}
	return nil
}

// dataDirectory chooses one of log.dirs. Without any the usual default stays: Kafka's is in /tmp.
func (t *translation) dataDirectory() {
	key := "log.dirs"
	if t.values[key] == "" {
		key = "log.dir"
	} else {
		t.noEffect(t.Line("log.dir"), "log.dirs overrides it")
	}
	dirs := configs.Members(t.values[key])
	if len(dirs) == 0 || t.overridden("data", key) {
		return
	}
	t.Directories = dirs
	stores := slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return !persistence.Exists(dir) })
	if len(stores) > 1 {
		t.fail(key, "several directories hold a sluice store: "+strings.Join(stores, ", "), "choose one with --data")
	}
	dir := append(stores, dirs...)[0]
	if len(dirs) > 1 {
		t.note(key, "a node has one data directory: everything goes to %s, and the others stay unused", dir)
	}
	t.set("data", dir, key)
}
