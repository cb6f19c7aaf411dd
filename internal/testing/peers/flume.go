package peers

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Flume is an installation of Flume 1.11 to which a test can add plugins.
type Flume struct {
	Home string // for FLUME_HOME
}

// InstallFlume makes a FLUME_HOME with the peer's lib and an empty plugins.d. It skips the
// test without the peer or a JDK.
func InstallFlume(t testing.TB) *Flume {
	t.Helper()
	lib := filepath.Join(Home(t, "flume"), "lib")
	if _, err := exec.LookPath("javac"); err != nil {
		t.Skip("skipped: needs a JDK, and there is no javac")
	}
	f := &Flume{Home: t.TempDir()}
	if err := os.Symlink(lib, filepath.Join(f.Home, "lib")); err != nil {
		t.Fatal(err)
	}
	return f
}

// AddJars makes the jars in dir the plugin called name.
func (f *Flume) AddJars(t testing.TB, name, dir string) {
	t.Helper()
	if err := os.Symlink(dir, filepath.Join(f.pluginDir(t, name), "lib")); err != nil {
		t.Fatal(err)
	}
}

// Compile builds the Java files below sources into dir/plugins.jar, for Java 8.
func (f *Flume) Compile(t testing.TB, sources, dir string) {
	t.Helper()
	classes := t.TempDir()
	javac := []string{"javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "--release", "8", "-proc:none", "-d", classes, "-cp", f.classpath()}
	err := filepath.WalkDir(sources, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".java") {
			javac = append(javac, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{javac, {"jar", "cf", filepath.Join(dir, "plugins.jar"), "-C", classes, "."}} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args[0], err, out)
		}
	}
}

func (f *Flume) pluginDir(t testing.TB, name string) string {
	t.Helper()
	dir := filepath.Join(f.Home, "plugins.d", name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	return dir
}

// classpath is what flume-ng would use.
func (f *Flume) classpath() string {
	dirs, _ := filepath.Glob(filepath.Join(f.Home, "plugins.d", "*", "lib*")) // the pattern is valid
	path := filepath.Join(f.Home, "lib", "*")
	for _, dir := range dirs {
		path += string(filepath.ListSeparator) + filepath.Join(dir, "*")
	}
	return path
}

// Start runs the agent called name of the file conf, in the directory of that file, until
// stop is called or the test ends. options are for the JVM. A failed test shows the agent's log.
func (f *Flume) Start(t testing.TB, name, conf string, options ...string) (stop func()) {
	t.Helper()
	dir := filepath.Dir(conf)
	args := append([]string{"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Duser.home=" + dir, "-Dlog4j2.level=WARN"}, options...)
	cmd := exec.Command("java", append(args, "-cp", f.classpath(), "org.apache.flume.node.Application", "-n", name, "-f", conf, "--no-reload-conf")...)
	var log strings.Builder
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = dir, &log, &log, endWithParent()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = func() {
		if cmd.ProcessState != nil {
			return
		}
		_ = cmd.Process.Signal(syscall.SIGTERM)
		defer time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() }).Stop()
		_ = cmd.Wait() // a JVM exits with 143
	}
	t.Cleanup(func() {
		if stop(); t.Failed() {
			t.Logf("Flume's log:\n%.10000s", &log)
		}
	})
	return stop
}
