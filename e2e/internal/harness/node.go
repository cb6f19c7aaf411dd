package harness

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/totals"
)

// Node is one run of the binary as a node.
type Node struct {
	T      *testing.T
	Cmd    *exec.Cmd
	Stderr string // file
	HTTP   string // set once ready
	Kafka  string // likewise; "" without a Kafka port
	ready  chan struct{}
	Exited chan struct{}
	Err    error // of the exit
}

// Start starts a node whose messages go to the end of the file stderr.
func Start(t *testing.T, stderr string, c *exec.Cmd) *Node {
	t.Helper()
	n := &Node{T: t, Cmd: c, Stderr: stderr, ready: make(chan struct{}), Exited: make(chan struct{})}
	log, err := os.OpenFile(stderr, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	c.Stderr = log
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			n.Confess()
		}
		n.Kill()
		if n.Said("WARNING: DATA RACE") > 0 {
			t.Errorf("the race detector found something\n%s", LastLines(stderr, 200))
		}
	})
	go n.watch(out)
	return n
}

// Confess has a node that still runs write down what each of its goroutines does,
// and end. SLUICE_KEEP keeps the file.
func (n *Node) Confess() {
	_ = n.Cmd.Process.Signal(syscall.SIGQUIT)
	select {
	case <-n.Exited:
	case <-time.After(5 * time.Second):
	}
}

// watch waits for the line that says ready, and for the end.
func (n *Node) watch(out io.Reader) {
	lines := bufio.NewReader(out)
	line, err := lines.ReadBytes('\n')
	if err == nil {
		var is struct{ HTTP, Kafka string }
		if json.Unmarshal(line, &is) == nil {
			n.HTTP, n.Kafka = is.HTTP, is.Kafka
			close(n.ready)
		}
		_, _ = io.Copy(io.Discard, lines)
	}
	n.Err = n.Cmd.Wait()
	close(n.Exited)
}

// IsReady waits until the node is ready, and says whether it ended before.
func (n *Node) IsReady() bool {
	n.T.Helper()
	select {
	case <-n.ready:
		return true
	case <-n.Exited:
		select {
		case <-n.ready:
			return true
		default:
		}
		return false
	case <-time.After(ReadyMax):
		n.T.Fatalf("the node is not ready after %v\n%s", ReadyMax, n.Messages())
	}
	return false
}

func (n *Node) MustBeReady() {
	n.T.Helper()
	if !n.IsReady() {
		n.T.Fatalf("the node did not start: %v\n%s", n.Err, n.Messages())
	}
}

// Kill ends the node at once: kill -9.
func (n *Node) Kill() {
	running := n.Cmd.Process.Kill() == nil
	<-n.Exited
	if running && n.T.Context().Err() == nil { // a kill in a cleanup tests nothing
		totals.Add(totals.Kills, 1)
	}
}

// Stop has the node end in order, and fails the test unless it does.
func (n *Node) Stop() {
	n.T.Helper()
	if n.Terminate(); n.Err != nil {
		n.T.Errorf("stopped by SIGTERM: %v, want exit code 0\n%s", n.Err, n.Messages())
	}
}

// Terminate is Stop with any exit code.
func (n *Node) Terminate() {
	n.T.Helper()
	_ = n.Cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-n.Exited:
	case <-time.After(stopMax):
		n.T.Fatalf("the node has not stopped after %v\n%s", stopMax, n.Messages())
	}
}

func (n *Node) ExitCode() int {
	<-n.Exited
	return n.Cmd.ProcessState.ExitCode()
}

// Messages are the last lines on stderr.
func (n *Node) Messages() string { return LastLines(n.Stderr, 25) }

// Get asks the node over HTTP; the answer's code is in the text's first line.
func (n *Node) Get(path string) string {
	c := http.Client{Timeout: 10 * time.Second}
	resp, err := c.Get("http://" + n.HTTP + path)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return resp.Status + "\n" + string(body)
}

// Halt stops a node before its power is cut. While ext4 shuts down, an fsync can succeed
// for data that is then dropped, and a running node would acknowledge it. Once one thread has
// stopped, none returns from the kernel, so an fsync may still be under way.
func Halt(n *Node) {
	n.T.Helper()
	Must(n.T, n.Cmd.Process.Signal(syscall.SIGSTOP))
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", n.Cmd.Process.Pid))
	Must(n.T, err)
	Until(n.T, "the node has stopped", func() bool {
		return slices.ContainsFunc(threads, func(path string) bool {
			stat, _ := os.ReadFile(path) // threads come and go
			return strings.Contains(string(stat), ") T ")
		})
	})
}

// Launch starts the agent a with its store and its log in dir.
func Launch(t *testing.T, dir string, args ...string) *Node {
	t.Helper()
	return Start(t, filepath.Join(dir, "agent.log"), Command(nil, append([]string{
		"agent", "-name", "a", "--data", filepath.Join(dir, "data"), "--http", "127.0.0.1:0", "--ready-json",
	}, args...)...))
}

func (n *Node) UntilSaid(words string) {
	n.T.Helper()
	Until(n.T, "the node says "+words, func() bool { return n.Said(words) > 0 })
}

// UntilReason waits until the node is not ready, and says so with the words.
func (n *Node) UntilReason(words ...string) {
	n.T.Helper()
	last := ""
	defer func() {
		if n.T.Failed() {
			n.T.Logf("the last answer of /readyz?verbose: %s", last)
		}
	}()
	Until(n.T, "the reason is told: "+strings.Join(words, ", "), func() bool {
		last = n.Get("/readyz?verbose")
		for _, w := range words {
			if !strings.Contains(last, w) {
				return false
			}
		}
		return true
	})
}

func (n *Node) UntilReady() {
	n.T.Helper()
	Until(n.T, "the node is ready again", func() bool { return strings.HasPrefix(n.Get("/readyz?verbose"), "200") })
}

// Said counts how often the words are in the messages of all runs.
func (n *Node) Said(words string) int {
	text, _ := os.ReadFile(n.Stderr)
	return strings.Count(string(text), words)
}
