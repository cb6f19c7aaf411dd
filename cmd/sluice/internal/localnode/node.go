// Package localnode runs throwaway nodes as child processes of this binary, on loopback
// ports that stay the same across restarts.
package localnode

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/task"
)

// readyMax is how long a node may take to be ready.
const readyMax = 60 * time.Second

// Node is one sluice serve. Set the exported fields before Start; the methods may be
// called concurrently.
type Node struct {
	Name                 string
	Number               int32
	Kafka, HTTP, Cluster string // addresses; a single node has no Cluster
	Log                  string // the file that receives its standard error

	Args []string // after the program's name
	Env  []string // nil inherits this process's
	Dir  string   // the working directory; "" inherits this process's
	// Janitor, if set, kills the node should this process die first.
	Janitor *Janitor

	mu      sync.Mutex
	current *process
}

// process is one incarnation of a node.
type process struct {
	pid           int
	ready, exited chan struct{}
}

// Plan returns the nodes n1, n2… of a cluster that keeps its files in dir. None is started.
func Plan(dir string, count int) ([]*Node, error) {
	nodes := make([]*Node, count)
	var names, routes []string
	for i := range nodes {
		n := &Node{Name: fmt.Sprintf("n%d", i+1), Number: int32(i + 1)}
		addresses := []*string{&n.Kafka, &n.HTTP}
		if count > 1 {
			addresses = append(addresses, &n.Cluster)
		}
		for _, address := range addresses {
			var err error
			if *address, err = freeport.Addr(); err != nil {
				return nil, err
			}
		}
		n.Log = filepath.Join(dir, n.Name+".log")
		nodes[i], names, routes = n, append(names, n.Name), append(routes, "nats://"+n.Cluster)
	}
	for i, n := range nodes {
		n.Args = []string{"serve", "--node", n.Name, "--data", filepath.Join(dir, n.Name), "--kafka", n.Kafka, "--http", n.HTTP,
			"--ready-json", "--drain", "5s", "--auto-create-topics", "--allow-chaos"}
		if count > 1 {
			others := slices.Concat(routes[:i], routes[i+1:])
			n.Args = append(n.Args, "--cluster", n.Cluster, "--routes", strings.Join(others, ","), "--bootstrap", strings.Join(names, ","))
		}
	}
	return nodes, nil
}

// Start starts the process, or starts it again after it has exited. It does not wait.
func (n *Node) Start() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	log, err := os.OpenFile(n.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // the child has its own descriptor
	cmd := exec.Command(self, n.Args...)
	cmd.Stderr, cmd.Env, cmd.Dir, cmd.SysProcAttr = log, n.Env, n.Dir, processAttr()
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("node %s: %w", n.Name, err)
	}
	p := &process{pid: cmd.Process.Pid, ready: make(chan struct{}), exited: make(chan struct{})}
	n.Janitor.watch(p.pid)
	n.mu.Lock()
	n.current = p
	n.mu.Unlock()
	go p.readReadyLine(out)
	go func() {
		_ = cmd.Wait() // the log says why
		n.Janitor.forget(p.pid)
		close(p.exited)
	}()
	return nil
}

func (p *process) readReadyLine(out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if json.Valid(lines.Bytes()) {
			close(p.ready)
			break
		}
	}
	_, _ = io.Copy(io.Discard, out)
}

// process is the latest incarnation; before the first, one that has exited.
func (n *Node) process() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.current == nil {
		n.current = &process{exited: make(chan struct{})}
		close(n.current.exited)
	}
	return n.current
}

// Await returns when the node serves.
func (n *Node) Await(ctx context.Context) error {
	p := n.process()
	select {
	case <-p.ready:
		return nil
	case <-p.exited:
		return fmt.Errorf("node %s exited: %s", n.Name, n.LogTail())
	case <-time.After(readyMax):
		return fmt.Errorf("node %s is not ready after %s: %s", n.Name, readyMax, n.LogTail())
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Running reports whether the process exists, paused or not.
func (n *Node) Running() bool { return !task.Closed(n.process().exited) }

// Signal sends sig to the node's process.
func (n *Node) Signal(sig syscall.Signal) error {
	if !n.Running() {
		return fmt.Errorf("node %s is not running", n.Name)
	}
	return syscall.Kill(n.process().pid, sig)
}

// Kill sends SIGKILL to the node's process group, which also ends a paused node, and waits.
func (n *Node) Kill() {
	p := n.process()
	if n.Running() {
		_ = syscall.Kill(-p.pid, syscall.SIGKILL) // fails only if it has just exited
	}
	<-p.exited
}

// Exited is closed when the current process has exited.
func (n *Node) Exited() <-chan struct{} { return n.process().exited }

// LogTail is the last lines of the node's log, on one line.
func (n *Node) LogTail() string {
	text, _ := os.ReadFile(n.Log)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-5):], "; ")
}
