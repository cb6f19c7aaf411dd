package topologies_test

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
	"github.com/sluicehq/sluice/topologies/load"
)

const (
	sinkInterface    = "org.apache.flume.Sink"
	sourceInterface  = "org.apache.flume.Source"
	builderInterface = "org.apache.flume.interceptor.Interceptor$Builder"
)

// classFile returns the head of a class file. spec is the class's name followed by its
// interfaces; a name that begins with the class's own is a nested class.
func classFile(spec string) (file string, data []byte) {
	names := slices.Insert(strings.Fields(strings.ReplaceAll(spec, ".", "/")), 1, "java/lang/Object")
	u16 := func(n int) { data = binary.BigEndian.AppendUint16(data, uint16(n)) }
	data = []byte("\xca\xfe\xba\xbe\x00\x00\x00\x34")
	u16(2*len(names) + 3)
	var interfaces []int
	for i, name := range names {
		data = append(data, 1)
		u16(len(name))
		data = append(append(data, name...), 7)
		u16(2*i + 1)
		if i > 1 && !strings.HasPrefix(name, names[0]+"$") {
			interfaces = append(interfaces, 2*i+2)
		}
	}
	data = append(data, 5, 0, 0, 0, 0, 0, 0, 0, 1) // a long, which takes two entries
	for _, n := range append([]int{0x21, 2, 4, len(interfaces)}, interfaces...) {
		u16(n)
	}
	return names[0] + ".class", data
}

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, data, 0o755); err != nil {
		t.Fatal(err)
	}
}

// jar writes a jar of classes. A spec that begins with Class-Path is the manifest.
func jar(t *testing.T, path string, specs ...string) {
	t.Helper()
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, spec := range specs {
		name, data := classFile(spec)
		if strings.HasPrefix(spec, "Class-Path") {
			name, data = "META-INF/MANIFEST.MF", []byte(spec)
		}
		w, err := z.Create(name)
		if err == nil {
			_, err = w.Write(data)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	write(t, path, out.Bytes())
}

// flumeHome makes a Flume installation with a java that is never run, and an environment
// that names nothing else.
func flumeHome(t *testing.T) string {
	home := t.TempDir()
	for _, name := range strings.Fields(`FLUME_CONF_DIR FLUME_CLASSPATH FLUME_JAVA_LIBRARY_PATH JAVA_OPTS FLUME_JAVA_OPTS
		HADOOP_HOME HADOOP_PREFIX HBASE_HOME HIVE_HOME HCAT_HOME PATH`) {
		t.Setenv(name, "")
	}
	t.Setenv("FLUME_HOME", home)
	t.Setenv("JAVA_HOME", home+"/jdk")
	write(t, home+"/jdk/bin/java", nil)
	jar(t, home+"/lib/flume-ng-core-1.11.0.jar", "org.apache.flume.Channel", "org.apache.flume.Context", "org.apache.flume.Event",
		"org.slf4j.Logger", "com.google.common.base.Preconditions", sinkInterface, sourceInterface, builderInterface,
		"org.apache.flume.sink.AbstractSink "+sinkInterface, "org.apache.flume.interceptor.TimestampInterceptor$Builder "+builderInterface)
	return home
}

func setOf(f *javaclass.Finder, p javaclass.Policy) *kinds.Set {
	return (*kinds.Set)(nil).WithResolver(f.Resolver(p))
}

func allowed(s javaclass.Settings) *kinds.Set {
	return setOf(javaclass.NewFinder(s), javaclass.Policy{AllowExec: true})
}

// inBothForms loads an agent with the given properties of source r, channel c and sink k, as a
// flume.conf and converted to YAML.
func inBothForms(t *testing.T, set *kinds.Set, properties string, check func(t *testing.T, top *topologies.Topology, faults string)) {
	t.Helper()
	text := "a.sources=r\na.channels=c\na.sinks=k\na.sources.r.type=seq\na.sources.r.channels=c\na.channels.c.type=memory\na.sinks.k.type=null\na.sinks.k.channel=c\n"
	for _, line := range strings.Fields(properties) {
		text += map[byte]string{'r': "a.sources.", 'c': "a.channels.", 'k': "a.sinks.", 'g': "a.sinkgroups.", 's': "a."}[line[0]] + line + "\n"
	}
	o := load.Options{Options: flume.Options{Kinds: set}}
	conf := flume.File{Name: "f.conf", Data: []byte(text)}
	yaml, _, err := load.Convert([]flume.File{conf}, o)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []flume.File{conf, {Name: "f.yaml", Data: yaml}} {
		t.Run(file.Name, func(t *testing.T) {
			top, faults, err := load.Read([]flume.File{file}, o)
			if err != nil {
				t.Fatal(err)
			}
			check(t, top, fmt.Sprint(faults))
		})
	}
}
