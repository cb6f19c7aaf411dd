package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// sandboxScript is the variable that makes the test binary become a shell for that script.
const sandboxScript = "SLUICE_SANDBOX_SCRIPT"

// Sandboxed returns a command that runs a bash script with a loopback interface and process ids
// of its own. It can reach no port or process outside, and its children end with it. A user
// namespace makes that possible without root; where the system forbids one, the test is skipped.
func Sandboxed(ctx context.Context, t *testing.T, script string, env []string) *exec.Cmd {
	t.Helper()
	if err := probeSandbox(); err != nil {
		t.Skipf("skipped: cannot run bash in user, network and PID namespaces: %v", err)
	}
	return inNamespaces(ctx, script, env)
}

var probeSandbox = sync.OnceValue(func() error {
	out, err := inNamespaces(context.Background(), os.DevNull, []string{"PATH=" + os.Getenv("PATH")}).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w %s", err, out)
	}
	return nil
})

func inNamespaces(ctx context.Context, script string, env []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/proc/self/exe")
	cmd.Env = append(env, sandboxScript+"="+script)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: os.Getuid(), HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: os.Getgid(), HostID: os.Getgid(), Size: 1}},
		AmbientCaps: []uintptr{unix.CAP_NET_ADMIN},
	}
	return cmd
}

// becomeSandboxShell does not return in a process that was started by Sandboxed.
func becomeSandboxShell() {
	script := os.Getenv(sandboxScript)
	if script == "" {
		return
	}
	fmt.Fprintln(os.Stderr, execShell(script))
	os.Exit(1)
}

func execShell(script string) error {
	// The shell dies with the test. Only the thread that calls Exec passes this setting on.
	runtime.LockOSThread()
	if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0); err != nil {
		return err
	}
	if err := loopbackUp(); err != nil {
		return fmt.Errorf("bring up the loopback interface: %w", err)
	}
	bash, err := exec.LookPath("bash")
	if err != nil {
		return err
	}
	if err := os.Unsetenv(sandboxScript); err != nil {
		return err
	}
	return syscall.Exec(bash, []string{"bash", script}, os.Environ())
}

func loopbackUp() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	lo.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, lo)
}
