package javaclass

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// toolTimeout bounds one run of the hadoop or hbase script.
const toolTimeout = 30 * time.Second

// toolPaths are the paths that the hadoop and hbase scripts report.
type toolPaths struct {
	classpath, library []string
	failures           []string
}

// askTools asks the hadoop and hbase scripts for their paths, as flume-ng does.
func askTools(classpath []string) toolPaths {
	var t toolPaths
	t.ask("hadoop", cmp.Or(os.Getenv("HADOOP_HOME"), os.Getenv("HADOOP_PREFIX")), "HADOOP_CLASSPATH", classpath)
	if home := os.Getenv("HBASE_HOME"); t.ask("hbase", home, "HBASE_CLASSPATH", classpath) && home != "" {
		t.classpath = append(t.classpath, split(filepath.Join(home, "conf"))...)
	}
	return t
}

// ask adds the paths of one script, and reports whether it is installed.
func (t *toolPaths) ask(name, home, variable string, classpath []string) bool {
	script, err := exec.LookPath(filepath.Join(home, "bin", name))
	if home == "" || err != nil {
		if script, err = exec.LookPath(name); err != nil {
			return false
		}
	}
	out, err := runTool(script, nil, "classpath")
	if err != nil {
		t.failures = append(t.failures, fmt.Sprintf("%s classpath: %v", script, err))
		return true
	}
	lines := strings.Split(strings.TrimSpace(out), "\n") // warnings may come first
	t.classpath = append(t.classpath, split(lines[len(lines)-1])...)

	// Without its native libraries Hadoop falls back on Java code, so a failure is not reported.
	env := []string{variable + "=" + strings.Join(classpath, string(os.PathListSeparator))}
	out, _ = runTool(script, env, "org.apache.flume.tools.GetJavaProperty", "java.library.path")
	for line := range strings.Lines(out) {
		if paths, ok := strings.CutPrefix(strings.TrimSpace(line), "java.library.path="); ok {
			t.library = append(t.library, split(paths)...)
		}
	}
	return true
}

func runTool(script string, env []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), toolTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, script, args...)
	cmd.Env, cmd.WaitDelay = append(os.Environ(), env...), time.Second
	out, err := cmd.Output()
	return string(out), err
}

// hivePaths are the jars of Hive and HCatalog.
func hivePaths() []string {
	var paths []string
	for _, at := range [][2]string{{"HIVE_HOME", "lib"}, {"HCAT_HOME", "share/hcatalog"}} {
		if home := os.Getenv(at[0]); home != "" && isDir(filepath.Join(home, at[1])) {
			paths = append(paths, split(filepath.Join(home, at[1], "*"))...)
		}
	}
	return paths
}

const (
	hiveSink        = "org.apache.flume.sink.hive.HiveSink"
	metastoreClient = "org.apache.hadoop.hive.metastore.HiveMetaStoreClient"
)

// runtimeOf is the runtime for a class's JVM. That of the Hive sink has Hive's Thrift first:
// the metastore client calls a constructor that the Thrift of Flume 1.11 no longer has.
func (s *listing) runtimeOf(class string) Runtime {
	runtime := s.runtime
	if class == hiveSink {
		runtime.Classpath = slices.Concat(s.hiveThrift(), runtime.Classpath)
	}
	return runtime
}

// hiveThrift lists the Thrift jars beside the metastore client. If that was copied into
// Flume's lib, Hive's Thrift cannot be told from Flume's.
func (s *listing) hiveThrift() (jars []string) {
	_, client, _ := s.find(metastoreClient) // the JVM reports a damaged class
	lib := filepath.Dir(client)
	if client == "" || hasFlumeCore(lib) {
		return nil
	}
	for _, l := range s.locations {
		if filepath.Dir(l.path) == lib && strings.HasPrefix(filepath.Base(l.path), "libthrift") {
			jars = append(jars, l.path)
		}
	}
	return jars
}
