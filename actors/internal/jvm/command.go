package jvm

import (
	"bytes"
	"crypto/sha256"
	_ "embed" // for host.jar
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
)

// arguments returns the JVM's command line, and the system properties that the host sets instead.
// Those are secrets, which every user could read in the command line, and the JMX agent's, whose
// port only one of a node's JVMs could bind.
func arguments(rt javaclass.Runtime, host string) (args []string, properties map[string]string) {
	properties = map[string]string{}
	if len(rt.LibraryPath) > 0 {
		args = append(args, "-Djava.library.path="+strings.Join(rt.LibraryPath, ":"))
	}
	for _, option := range rt.Options {
		assignment, isProperty := strings.CutPrefix(option, "-D")
		name, value, _ := strings.Cut(assignment, "=")
		if isProperty && (topologies.IsSecret(name) || topologies.Redact(option) != option || strings.HasPrefix(name, "com.sun.management.")) {
			properties[name] = value
			continue
		}
		args = append(args, option)
	}
	return append(args, "-cp", strings.Join(append([]string{host}, rt.Classpath...), ":"), "sluice.host.Main"), properties
}

// child is a started JVM, with sluice's ends of its pipes.
type child struct {
	pid            int
	stdin          *os.File // its end makes the host halt
	stdout, stderr *os.File
	to, from       *os.File // frames
	exited         chan struct{}
	state          *os.ProcessState // once exited
}

func startChild(java string, args []string) (*child, error) {
	c := &child{exited: make(chan struct{})}
	var theirs []*os.File
	defer func() { closeAll(theirs...) }()
	for _, ours := range []**os.File{&c.stdin, &c.stdout, &c.stderr, &c.to, &c.from} {
		r, w, err := os.Pipe()
		if err != nil {
			c.closePipes()
			return nil, fmt.Errorf("cannot start Java: %w", err)
		}
		if ours == &c.stdin || ours == &c.to {
			r, w = w, r
		}
		*ours, theirs = r, append(theirs, w)
	}
	enlargePipe(theirs[3])
	enlargePipe(theirs[4])
	cmd := exec.Command(java, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = theirs[0], theirs[1], theirs[2], theirs[3:]
	cmd.SysProcAttr = processAttributes()
	started := make(chan error)
	task.Go(task.Logged(nil, "Java process"), func() {
		// Linux sends the parent-death signal when the thread that forked ends.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait() // ProcessState tells
			c.state = cmd.ProcessState
			close(c.exited)
		}
	})
	if err := <-started; err != nil {
		c.closePipes()
		if java == "" || errors.Is(err, exec.ErrNotFound) || errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("cannot start Java: %w; install Java 8 or later, and set JAVA_HOME or put java on the PATH", err)
		}
		return nil, fmt.Errorf("cannot start Java: %w", err)
	}
	c.pid = cmd.Process.Pid
	return c, nil
}

// kill ends the JVM and the processes that its plugin has started.
func (c *child) kill() {
	_ = syscall.Kill(-c.pid, syscall.SIGKILL) // fails only if all have ended
	<-c.exited
}

func (c *child) closePipes() { closeAll(c.stdin, c.stdout, c.stderr, c.to, c.from) }

func closeAll(pipes ...*os.File) {
	for _, f := range pipes {
		_ = f.Close() // nothing is buffered, and a nil file is harmless
	}
}

//go:generate host/build.sh

//go:embed host/host.jar
var hostJar []byte

// installHost returns the path of a copy of the host. All of a user's JVMs share one, so a
// killed node leaves nothing behind that adds up.
func installHost() (string, error) {
	dir := filepath.Join(os.TempDir(), fmt.Sprintf("sluice-java-%d", os.Geteuid()))
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return "", err
	}
	info, err := os.Lstat(dir)
	if err != nil {
		return "", err
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || int(stat.Uid) != os.Geteuid() || !info.IsDir() || info.Mode().Perm()&0o022 != 0 {
		return "", fmt.Errorf("%s is not a directory that only this user can write to", dir)
	}
	sum := sha256.Sum256(hostJar)
	path := filepath.Join(dir, fmt.Sprintf("host-%x.jar", sum[:8]))
	if have, err := os.ReadFile(path); err == nil && bytes.Equal(have, hostJar) {
		return path, nil
	}
	return path, durable.File{Path: path}.Replace(hostJar)
}
