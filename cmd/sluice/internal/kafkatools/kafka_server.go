package kafkatools

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

const (
	serverStart = "kafka-server-start"
	// startWait bounds the wait for a node in the background. A node of a cluster is not
	// ready until the script has gone on to start the others.
	startWait = 10 * time.Second
	// maxShownLogBytes is how much of the log is repeated when the start fails.
	maxShownLogBytes = 64 << 10
)

// StartInBackground runs kafka-server-start with args in a session of its own. Unlike
// Kafka's script, it reports a node that fails at once.
func StartInBackground(args []string, notes io.Writer) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	log, err := openServerLog()
	if err != nil {
		return fmt.Errorf("open the node's log: %w; set LOG_DIR to a writable directory", err)
	}
	defer func() { _ = log.Close() }()
	readyLine, stdout, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = readyLine.Close() }()
	node := &exec.Cmd{
		Path: self, Args: append([]string{"sluice", serverStart, "--ready-json"}, args...),
		Stdout: stdout, Stderr: log, SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	if err := errors.Join(node.Start(), stdout.Close(), readyLine.SetReadDeadline(time.Now().Add(startWait))); err != nil {
		return err
	}
	state := "is ready"
	if _, err := readyLine.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		state = "is still starting"
	} else if err != nil {
		_ = node.Wait() // its state is reported below
		_, _ = io.Copy(notes, io.NewSectionReader(log, 0, maxShownLogBytes))
		return fmt.Errorf("the node did not start (%s); its log is %s", node.ProcessState, log.Name())
	}
	_, _ = fmt.Fprintf(notes, "the node %s; its process is %d and its log is %s\n", state, node.Process.Pid, log.Name())
	return nil
}

func openServerLog() (*os.File, error) {
	dir := os.Getenv("LOG_DIR")
	if dir == "" {
		return os.CreateTemp("", "kafkaServer-*.out")
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, err
	}
	// As in Kafka, a start empties the log: a script must not find the last run's ready line.
	return os.OpenFile(filepath.Join(dir, "kafkaServer.out"), os.O_RDWR|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o640)
}

func newKafkaServerStop() *cobra.Command {
	return &cobra.Command{
		Use:   "kafka-server-stop [FILE]",
		Short: "Stop the nodes that kafka-server-start runs, like kafka-server-stop.sh",
		Long: "Sends SIGTERM, or the signal in $SIGNAL, to all of them, and does not wait. It needs Linux.\n" +
			"FILE selects nothing, as in Kafka, so it is refused if several nodes run.",
		Example: `  sluice kafka-server-stop
  sluice kafka-server-stop >/dev/null`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := cmp.Or(os.Getenv("SIGNAL"), "TERM")
			signal := unix.SignalNum("SIG" + strings.TrimPrefix(name, "SIG"))
			if signal == 0 {
				return &cli.UsageError{Err: fmt.Errorf("SIGNAL=%q: want a name such as TERM or KILL", name)}
			}
			pids, err := startedServers("/proc")
			if err != nil {
				return fmt.Errorf("list processes: %w; stop the node with kill", err)
			}
			if len(pids) == 0 {
				_, _ = fmt.Fprintln(cmd.OutOrStdout(), "No kafka server to stop")
				return &cli.ExitError{Code: cli.ExitFailed}
			}
			if len(args) > 0 && len(pids) > 1 {
				return &cli.UsageError{Err: fmt.Errorf("%q selects none of the processes %v; leave it out to stop all, or stop one with kill", args[0], pids)}
			}
			var errs []error
			for _, pid := range pids {
				if err := syscall.Kill(pid, signal); err != nil {
					errs = append(errs, fmt.Errorf("stop process %d: %w", pid, err))
				}
			}
			return errors.Join(errs...)
		},
	}
}

// startedServers returns the processes under proc that run kafka-server-start. Those in
// another PID namespace belong to containers, and are left out.
func startedServers(proc string) (pids []int, err error) {
	entries, err := os.ReadDir(proc)
	own, _ := os.Readlink(filepath.Join(proc, "self/ns/pid"))
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		// The process may have ended since.
		commandLine, _ := os.ReadFile(filepath.Join(proc, entry.Name(), "cmdline"))
		namespace, _ := os.Readlink(filepath.Join(proc, entry.Name(), "ns/pid"))
		program, args, _ := strings.Cut(string(commandLine), "\x00")
		name := toolName(program)
		if namespace == own && (name == serverStart || name == "sluice" && strings.HasPrefix(args, serverStart+"\x00")) {
			pids = append(pids, pid)
		}
	}
	return pids, err
}
