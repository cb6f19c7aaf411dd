package localnode

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Janitor is a child process that owns a temporary directory. When this process ends, even
// by SIGKILL, the janitor's standard input closes; it then kills the nodes that are left
// and removes the directory. It creates the directory itself, so it cannot be told to remove another.
type Janitor struct {
	Dir string

	cmd   *exec.Cmd
	input io.WriteCloser // lines of "+PID" and "-PID"
}

// StartJanitor runs this binary with args, which must lead to RunJanitor.
func StartJanitor(args ...string) (*Janitor, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	j := &Janitor{cmd: exec.Command(self, args...)}
	var complaint strings.Builder
	// In its own session, a signal to our process group does not reach it.
	j.cmd.SysProcAttr, j.cmd.Stderr = &syscall.SysProcAttr{Setsid: true}, &complaint
	if j.input, err = j.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := j.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := j.cmd.Start(); err != nil {
		return nil, err
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err == nil {
		j.Dir, err = strconv.Unquote(strings.TrimSpace(line))
	}
	if err != nil {
		_ = j.Close()
		return nil, fmt.Errorf("create a temporary directory (set TMPDIR to choose its place): %s",
			strings.TrimPrefix(strings.TrimSpace(complaint.String()), "error: "))
	}
	return j, nil
}

// A pipe writes a short line atomically, so these need no lock.
func (j *Janitor) watch(pid int)  { j.send(pid) }
func (j *Janitor) forget(pid int) { j.send(-pid) }

func (j *Janitor) send(n int) {
	if j != nil {
		_, _ = fmt.Fprintf(j.input, "%+d\n", n) // without a janitor the owner still cleans up
	}
}

// Close has the janitor clean up, and waits for it.
func (j *Janitor) Close() error { return errors.Join(j.input.Close(), j.cmd.Wait()) }

// RunJanitor is the janitor's side. With keep, the directory stays.
func RunJanitor(in io.Reader, out io.Writer, prefix string, keep bool) error {
	signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	dir, err := os.MkdirTemp("", prefix)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintln(out, strconv.Quote(dir)) // if the parent is gone, so is in
	groups := map[int]bool{}
	for lines := bufio.NewScanner(in); lines.Scan(); {
		if n, err := strconv.Atoi(lines.Text()); err == nil && n > 1 {
			groups[n] = true
		} else {
			delete(groups, -n)
		}
	}
	for pid := range groups {
		_ = syscall.Kill(-pid, syscall.SIGKILL)
	}
	if keep {
		return nil
	}
	// A dying node can still create a file.
	for range 50 {
		if err = os.RemoveAll(dir); err == nil && !anyAlive(groups) {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	return errors.Join(err, os.RemoveAll(dir))
}

func anyAlive(groups map[int]bool) bool {
	for pid := range groups {
		if syscall.Kill(-pid, 0) == nil {
			return true
		}
	}
	return false
}
