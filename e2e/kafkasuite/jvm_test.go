package kafkasuite

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

const (
	runnerClass = "sluice.suite.Runner"

	// methodTimeout ends a method that ignores JUnit's timeouts, which are per cluster.
	methodTimeout = 10 * time.Minute

	// The JVMs share the ports below those of the peers.
	firstPort   = 2000
	portsPerJVM = 250
	maxJVMs     = 32
)

// jvm runs one test at a time. It starts at its first test, and again after a failure or a test of Streams.
type jvm struct {
	index     int
	classPath string
	dir       string

	cmd     *exec.Cmd // nil while it does not run
	tests   io.WriteCloser
	answers *os.File
	lines   *bufio.Reader // of answers
}

// result is what became of one method.
type result struct {
	outcome string // pass, fail or skip
	reason  string
	log     string // of the test, its clients and its nodes
}

func (j *jvm) run(test string) result {
	log := filepath.Join(j.dir, "log")
	answer, err := j.ask(test, log)
	if err != nil {
		answer = "fail the JVM gave no result: " + err.Error()
	}
	var r result
	r.outcome, r.reason, _ = strings.Cut(strings.TrimSpace(answer), " ")
	// A failed test's clients may still run. Streams' classes keep their stopped cluster and closed clients in static fields.
	if r.outcome == "fail" || isStreams(test) {
		j.stop()
	}
	r.log = harness.LastLines(log, 2000)
	return r
}

func (j *jvm) ask(test, log string) (string, error) {
	if err := os.WriteFile(log, nil, 0o600); err != nil {
		return "", err
	}
	if j.cmd == nil {
		if err := j.start(log); err != nil {
			return "", err
		}
	}
	if _, err := fmt.Fprintln(j.tests, test); err != nil {
		return "", err
	}
	if err := j.answers.SetReadDeadline(time.Now().Add(methodTimeout)); err != nil {
		return "", err
	}
	return j.lines.ReadString('\n')
}

func (j *jvm) start(log string) error {
	stderr, err := os.OpenFile(log, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer func() { _ = stderr.Close() }()
	answers, stdout, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = stdout.Close() }()
	c := exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx1g", "-Djava.io.tmpdir="+j.dir,
		"-Dsluice.binary="+harness.Binary(),
		"-Dsluice.ports.first="+strconv.Itoa(firstPort+j.index*portsPerJVM), "-Dsluice.ports.count="+strconv.Itoa(portsPerJVM),
		"-cp", j.classPath, runnerClass)
	c.Dir, c.Stdout, c.Stderr = j.dir, stdout, stderr
	// Its own process group, so that stop ends its nodes too. If the test's process dies, the JVM does that itself.
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if j.tests, err = c.StdinPipe(); err == nil {
		err = c.Start()
	}
	if err != nil {
		_ = answers.Close()
		return err
	}
	j.cmd, j.answers, j.lines = c, answers, bufio.NewReader(answers)
	return nil
}

func (j *jvm) stop() {
	if j.cmd == nil {
		return
	}
	_ = syscall.Kill(-j.cmd.Process.Pid, syscall.SIGKILL) // it may have ended already
	_ = j.cmd.Wait()
	_ = j.answers.Close()
	j.cmd = nil
}
