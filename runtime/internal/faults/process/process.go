// Package process kills or pauses the process it runs in, and brings it back without a
// supervisor.
//
// A kill replaces the process with a new run of its own executable, which waits and then
// starts as the first run did. As with SIGKILL nothing is flushed, and the kernel closes
// the sockets and releases the locks. A pause starts a helper process that sends SIGSTOP
// and later SIGCONT.
package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/socketpath"
)

// orderVariable passes an order to the run that waits, or to the helper.
const orderVariable = "SLUICE_CHAOS_ORDER"

type order struct {
	Fault  chaos.Active
	Socket string
	// Node is the node's pid. Inherited are the children that it had before it started any.
	Node      int
	Inherited []int
}

// original is how the process was started. The program changes its environment later,
// for instance by flume-env.sh, and must not do that twice.
var original struct{ args, env []string }

// Intercept must be called before main, or first in it. In a killed node it returns when the
// node is to start again. In the helper of a paused node it ends the process.
func Intercept() {
	if text := os.Getenv(orderVariable); text != "" {
		var o order
		if err := errors.Join(os.Unsetenv(orderVariable), json.Unmarshal([]byte(text), &o)); err != nil {
			fmt.Fprintf(os.Stderr, "sluice: %s: %v; unset it\n", orderVariable, err)
			os.Exit(1)
		}
		if o.Fault.Fault.Kind == chaos.PauseNode {
			os.Exit(pauseParent(o))
		}
		stayDown(o)
	}
	original.args, original.env = slices.Clone(os.Args), os.Environ()
}

// Self is the running process.
type Self struct {
	executable string
	socket     string
	inherited  []int
	inputs     []string
}

// New is called before the node in the data directory dir starts any child process. inputs
// are files that a new run has to read again.
func New(dir string, inputs []string) (*Self, error) {
	executable, err := os.Executable()
	if err != nil || original.args == nil {
		return nil, errors.Join(errors.New("this program cannot run itself again"), err)
	}
	s := &Self{executable: executable, socket: filepath.Join(dir, chaos.WakeSocketName), inherited: children(), inputs: inputs}
	_ = os.Remove(s.socket) // left if the process was killed while it waited
	return s, nil
}

// WakeSocket is where a fault can be ended early.
func (s *Self) WakeSocket() string { return s.socket }

// Check reports why a fault would not work, or the process would not come back from it.
func (s *Self) Check(kind chaos.Kind) error {
	if _, err := exec.LookPath(s.executable); err != nil {
		return fmt.Errorf("its executable is gone (%w); restart the node first", err)
	}
	_, done, err := socketpath.Short(s.socket)
	if err != nil {
		return fmt.Errorf("%w; use a shorter --data", err)
	}
	done()
	if kind == chaos.PauseNode {
		if os.Getpid() == 1 {
			return errors.New("process 1 ignores SIGSTOP; run the container with --init, or use docker pause")
		}
		return nil
	}
	for _, path := range s.inputs {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() && !info.IsDir() {
			return fmt.Errorf("it could not read %s again after the kill; start it from a regular file", path)
		}
	}
	return nil
}

// Stop carries out a kill-node, and then returns only an error; or a pause-node, and then
// returns when the process runs again. ctx ends a pause that was resumed by other means.
func (s *Self) Stop(ctx context.Context, a chaos.Active) error {
	text, err := json.Marshal(order{Fault: a, Socket: s.socket, Node: os.Getpid(), Inherited: s.inherited})
	if err != nil {
		return err
	}
	env := append(slices.Clone(original.env), orderVariable+"="+string(text))
	if a.Fault.Kind == chaos.KillNode {
		return syscall.Exec(s.executable, original.args, env)
	}
	helper := exec.CommandContext(ctx, s.executable)
	helper.Env, helper.Stderr = env, os.Stderr
	helper.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a signal to the node's group must not stop or kill it
	// The helper ends when its input closes, as it does if the node is killed.
	input, err := helper.StdinPipe()
	if err != nil {
		return err
	}
	helper.Cancel = input.Close
	if err := helper.Run(); ctx.Err() == nil {
		return err
	}
	return nil
}
