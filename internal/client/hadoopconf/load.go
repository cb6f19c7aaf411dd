package hadoopconf

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Dirs returns the directories that are searched for Hadoop's files, in the order of
// flume-ng's classpath: Flume's own configuration directory (-c), then Hadoop's.
func Dirs() []string {
	var dirs []string
	if dir := os.Getenv("FLUME_CONF_DIR"); dir != "" {
		dirs = append(dirs, dir)
	}
	if dir := os.Getenv("HADOOP_CONF_DIR"); dir != "" {
		return append(dirs, dir)
	}
	for _, name := range []string{"HADOOP_HOME", "HADOOP_PREFIX"} {
		if home := os.Getenv(name); home != "" {
			return append(dirs, filepath.Join(home, "etc", "hadoop"), filepath.Join(home, "conf"))
		}
	}
	return dirs
}

// Load reads core-site.xml and hdfs-site.xml from Dirs. Without them the Conf is empty.
func Load() (Conf, error) {
	return LoadFrom(Dirs(), "core-site.xml", "hdfs-site.xml")
}

// LoadFrom reads each named file from the first of dirs that has it. Later files
// override earlier ones, except for properties that are final.
func LoadFrom(dirs []string, names ...string) (Conf, error) {
	p := parser{conf: Conf{properties: map[string]property{}}}
	for _, name := range names {
		for _, dir := range dirs {
			path := filepath.Join(dir, name)
			if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
				continue
			}
			if err := p.parseFile(path); err != nil {
				return Conf{}, err
			}
			break
		}
	}
	return p.conf, nil
}
