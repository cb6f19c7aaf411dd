package flumeng

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// confWith returns a directory with a flume-env.sh, and restores what that may change.
func confWith(t *testing.T, script string) string {
	t.Helper()
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("no bash")
	}
	dir := filepath.Join(t.TempDir(), "my conf")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, envScript), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	for _, name := range []string{"JAVA_OPTS", "FLUME_CLASSPATH", "FLUME_HOME", "PRIVATE", "MULTI", "GONE"} {
		t.Setenv(name, "")
		_ = os.Unsetenv(name)
	}
	t.Setenv("PATH", os.Getenv("PATH"))
	mask := syscall.Umask(0o022)
	t.Cleanup(func() { syscall.Umask(mask) })
	return dir
}

func TestEnvScriptSetsUpTheProcess(t *testing.T) {
	dir := confWith(t, `set -eu
echo hello
JAVA_OPTS="${JAVA_OPTS}-Xmx1g -Da=1"
FLUME_CLASSPATH=/opt/jars/*
PRIVATE=1
export MULTI=$'a=b\nc'
unset GONE
umask 027
cd "$(dirname "${BASH_SOURCE[0]}")"
PATH=/nowhere IFS=:
`)
	t.Setenv("GONE", "1")
	t.Setenv("not.a.shell.name", "1")
	var notes bytes.Buffer
	t.Setenv("JAVA_OPTS", "-Dinherited")
	if javaOpts, err := runEnv(t.Context(), dir, true, &notes); err != nil || javaOpts != "-Xmx1g -Da=1" {
		t.Fatal(javaOpts, err, &notes)
	}
	const unset = "unset"
	for name, want := range map[string]string{
		"JAVA_OPTS": "-Dinherited -Xmx1g -Da=1", "FLUME_CLASSPATH": "/opt/jars/*", "MULTI": "a=b\nc", "PATH": "/nowhere", "not.a.shell.name": "1",
		"PRIVATE": unset, "GONE": unset, "FLUME_HOME": unset,
	} {
		if got, ok := os.LookupEnv(name); ok == (want == unset) || ok && got != want {
			t.Errorf("%s is %q (set: %v), want %q", name, got, ok, want)
		}
	}
	if syscall.Umask(0o022) != 0o027 || !strings.Contains(notes.String(), "hello") {
		t.Errorf("the umask or the output (%s) is not the script's", &notes)
	}
	if wd, _ := os.Getwd(); wd == dir || !strings.Contains(notes.String(), "does not follow") {
		t.Errorf("the script has moved sluice to %s, or there is no warning: %s", wd, &notes)
	}
}

func TestEnvScriptFromWindows(t *testing.T) {
	dir := confWith(t, "\ufeffJAVA_OPTS=\"-Da=1\"\r\n\r\nif true; then\r\n JAVA_OPTS=\"$JAVA_OPTS -Db=2\"\r\nfi\r\n")
	var notes bytes.Buffer
	if _, err := runEnv(t.Context(), dir, true, &notes); err != nil || os.Getenv("JAVA_OPTS") != "-Da=1 -Db=2" {
		t.Errorf("JAVA_OPTS is %q: %v, %s", os.Getenv("JAVA_OPTS"), err, &notes)
	}
}

func TestEnvScriptThatFailsIsOnlyAWarning(t *testing.T) {
	for script, want := range map[string]string{
		"exit 3": "exit status 3", "exit 0": "ended the shell", "set -e; false": "exit status 1", strings.Repeat("#", maxScriptBytes): "larger than 1 MiB",
	} {
		var notes bytes.Buffer
		_, err := runEnv(t.Context(), confWith(t, "export MULTI=1\n"+script), true, &notes)
		if err != nil || !strings.Contains(notes.String(), want) || os.Getenv("MULTI") != "" {
			t.Errorf("want %q and no variable: got %v, %s", want, err, &notes)
		}
	}
}

func TestEnvScriptIsNotRunWithoutPermission(t *testing.T) {
	var notes bytes.Buffer
	if _, err := runEnv(t.Context(), confWith(t, "touch ran"), false, &notes); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat("ran"); err == nil || !strings.Contains(notes.String(), "is not run") {
		t.Errorf("stat: %v, notes: %s", err, &notes)
	}
}

func TestSystemPropertiesInTheOrderOfTheJVM(t *testing.T) {
	t.Setenv("JAVA_TOOL_OPTIONS", "-Da=tool -Db=tool")
	const javaOpts = "-Xmx1g -Db=opts -Dc=opts -D -Djavax.net.ssl.trustStore=opts"
	t.Setenv("JAVA_OPTS", "-Df=inherited "+javaOpts)
	t.Setenv("FLUME_JAVA_OPTS", "-Dc=flume -Dd=flume")
	t.Setenv("_JAVA_OPTIONS", "-De=last")
	t.Setenv("KAFKA_OPTS", "-Da=kafka -Djavax.net.ssl.trustStore=kafka")
	got, err := systemProperties(javaOpts, []string{"d=flag", "e=flag"})
	if want := "map[a:tool b:opts c:flume d:flag e:last]"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("got %v, %v; want %s", got, err, want)
	}
}

// The offsets are those of OpenJDK 17 on 2024-03-05.
func TestDefaultZone(t *testing.T) {
	for _, c := range []struct {
		property, tz string
		minutes      int
		warns        bool
	}{
		{"Asia/Shanghai", "UTC", 480, false}, {"GMT+8", "", 480, false}, {"GMT+830", "", 510, false}, {"CTT", "", 480, false},
		{"UTC+8", "Asia/Kolkata", 330, true}, {"+08:00", "Asia/Kolkata", 330, true},
		{"", "GMT+8", 480, false}, {"", "GMT+0530", 330, false}, {"", "GMT-8:30", -510, false}, {"", "CST", -360, false},
		{"", "UTC+8", -480, false}, {"", "CST-8", 480, false}, {"", "<+08>-8", 480, false}, {"", "CET-1CEST,M3.5.0,M10.5.0/3", 60, false},
		{"", ":Asia/Tokyo", 540, false}, {"", "posix/Asia/Tokyo", 540, false}, {"", "+08:00", 0, true}, {"", "Asia/Nowhere", 0, true},
	} {
		var notes bytes.Buffer
		_, offset := time.UnixMilli(1709658000000).In(defaultZone(c.property, c.tz, &notes)).Zone()
		if offset != c.minutes*60 || c.warns != (notes.Len() > 0) {
			t.Errorf("%+v: got %d minutes and %q", c, offset/60, &notes)
		}
	}
}

func TestPropertiesWithoutEffectAreNamed(t *testing.T) {
	properties := map[string]string{
		"flume.root.logger": "WARN,LOGFILE", "com.sun.management.jmxremote": "", "com.sun.management.jmxremote.port": "1",
		"my.own": "1",
	}
	t.Setenv("LC_ALL", "zh_CN")
	component := func(category kinds.Category, kind, name string, texts map[string]string) topologies.Component {
		s := topologies.SettingsOf(category, kind, texts)
		return topologies.Component{Name: name, Kind: s.Kind(), Settings: s}
	}
	var notes bytes.Buffer
	noteIgnored(properties, &notes)
	WarnLocale(&topologies.Topology{Agents: []topologies.Agent{{
		Sinks: []topologies.Component{
			component(kinds.Sink, "hdfs", "k1", map[string]string{"hdfs.path": "/%Y/%b"}),
			component(kinds.Sink, "hdfs", "k2", map[string]string{"hdfs.path": "/%Y/%%b"}),
		},
	}}}, properties, &notes)
	lines := strings.Split(strings.TrimSpace(notes.String()), "\n")
	want := []string{"-Dcom.sun.management.jmxremote has", "LOGFILE", "zh_CN has no effect: %b of sink k1"}
	if len(lines) != len(want) || LogLevel(properties) != "warn" {
		t.Fatalf("level %q, notes:\n%s", LogLevel(properties), &notes)
	}
	for i := range want {
		if !strings.Contains(lines[i], want[i]) {
			t.Errorf("got %q, want %q in it", lines[i], want[i])
		}
	}
}
