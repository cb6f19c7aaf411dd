package journald

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// stderrBytesMax is how much of journalctl's standard error is kept.
const stderrBytesMax = 2 << 10

// journal is the journal that a source reads.
type journal struct {
	dir  string // absolute; empty for this machine's journal
	boot id     // the current one
	// byBoot is set if all new entries belong to the current boot. A directory may hold those of other machines.
	byBoot bool
	log    *slog.Logger
}

// query is what journalctl is asked for.
type query struct {
	from        cursor // the first entry; zero is the oldest
	newest      bool   // only the newest entry
	currentBoot bool
	follow      bool
}

// arguments has no text of the configuration but the directory, which is an absolute path inside one flag.
func (j *journal) arguments(q query) []string {
	args := []string{"--output=export", "--no-pager", "--quiet"}
	if j.dir != "" {
		args = append(args, "--directory="+j.dir, "--merge") // without --merge, --follow keeps to one boot
	}
	if q.follow {
		args = append(args, "--follow", "--no-tail")
	}
	if q.newest {
		args = append(args, "--lines=1")
	}
	if !q.from.IsZero() {
		// Not --after-cursor: before systemd 255, it skips a new entry if that of the cursor is gone.
		args = append(args, "--cursor="+q.from.String())
	}
	if q.currentBoot {
		args = append(args, fmt.Sprintf("_BOOT_ID=%x", j.boot))
	}
	return args
}

// ticker is called before each read, and at the latest at the time that it last returned.
type ticker func(context.Context) (time.Time, error)

// scan runs journalctl and calls visit for each entry, until that wants no more or there is none.
func (j *journal) scan(ctx context.Context, q query, fields *fieldSet, tick ticker, visit func(*entry) (more bool, err error)) error {
	output, childOutput, err := newPipe()
	if err != nil {
		return err
	}
	defer func() { _ = output.Close() }()
	running, kill := context.WithCancel(ctx)
	defer kill()
	stderr := &stderrLog{log: j.log}
	cmd := exec.CommandContext(running, "journalctl", j.arguments(q)...)
	cmd.Stdout, cmd.Stderr = childOutput, stderr
	cmd.Env = []string{"LC_ALL=C", "PATH=" + os.Getenv("PATH")} // no SYSTEMD_* or NOTIFY_SOCKET
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}       // Ctrl-C is for the agent
	cmd.WaitDelay = time.Second
	err = cmd.Start()
	_ = childOutput.Close()
	if errors.Is(err, exec.ErrNotFound) {
		return errors.New("journalctl is not in the PATH; install systemd's package, which has it")
	}
	if err != nil {
		return fmt.Errorf("start journalctl: %w", err)
	}

	entries := newDecoder(&tickingReader{ctx: ctx, pipe: output, tick: tick}, fields)
	for more := true; more && err == nil; {
		var e *entry
		if e, err = entries.next(); err == nil {
			more, err = visit(e)
		}
	}
	if !errors.Is(err, io.EOF) {
		kill()
		_ = cmd.Wait() // it was killed
		return err
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("journalctl failed (%w): %q", err, bytes.TrimSpace(stderr.text))
	}
	return nil
}

// newest returns the cursor of the newest entry; zero if there is none.
func (j *journal) newest(ctx context.Context) (newest cursor, err error) {
	quiet := *j
	quiet.log = slog.New(slog.DiscardHandler) // the reader logs the same warnings
	noTicks := func(context.Context) (time.Time, error) { return time.Time{}, nil }
	err = quiet.scan(ctx, query{newest: true, currentBoot: j.byBoot}, &fieldSet{}, noTicks, func(e *entry) (bool, error) {
		newest = e.cursor
		return true, nil
	})
	return newest, err
}

// stderrLog logs and keeps the start of journalctl's warnings, such as that of a damaged file.
type stderrLog struct {
	log  *slog.Logger
	text []byte
}

func (s *stderrLog) Write(p []byte) (int, error) {
	if kept := p[:min(len(p), stderrBytesMax-len(s.text))]; len(kept) > 0 {
		s.text = append(s.text, kept...)
		s.log.Warn("journalctl printed a warning", "text", strings.TrimSpace(string(kept)))
	}
	return len(p), nil
}

// refillTime is the pause after a read has emptied the pipe. journalctl writes 4 KiB at a time,
// and waking the reader for each write would cost both more than the entries do.
const refillTime = 4 * time.Millisecond

// newPipe returns a blocking pipe. That of os.Pipe is in Go's poller, which wakes a thread for
// each write even while nothing reads.
func newPipe() (r, w *os.File, err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	var ends [2]int
	if err := unix.Pipe(ends[:]); err != nil {
		return nil, nil, os.NewSyscallError("pipe", err)
	}
	unix.CloseOnExec(ends[0])
	unix.CloseOnExec(ends[1])
	r = os.NewFile(uintptr(ends[0]), "journalctl")
	enlarge(r)
	return r, os.NewFile(uintptr(ends[1]), "journalctl"), nil
}

// tickingReader reads a pipe, and calls tick while it waits.
type tickingReader struct {
	ctx  context.Context
	pipe *os.File
	tick ticker
	// drained is true if the last read emptied the pipe.
	drained bool
}

func (r *tickingReader) Read(p []byte) (int, error) {
	if r.drained {
		time.Sleep(refillTime)
	}
	for ready := false; !ready; {
		deadline, err := r.tick(r.ctx)
		if err == nil {
			ready, err = awaitReadable(r.pipe, deadline)
		}
		if err != nil {
			return 0, err
		}
	}
	n, err := r.pipe.Read(p)
	r.drained = n < len(p)
	return n, err
}

// awaitReadable reports whether a read would not block. It may return early; a zero deadline is none.
func awaitReadable(pipe *os.File, deadline time.Time) (bool, error) {
	timeoutMs := -1
	if !deadline.IsZero() {
		timeoutMs = max(int(time.Until(deadline).Milliseconds())+1, 0)
	}
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(pipe.Fd()), Events: unix.POLLIN}}, timeoutMs)
	if errors.Is(err, unix.EINTR) {
		return false, nil
	}
	return n > 0, os.NewSyscallError("poll", err)
}

// readableFiles fails unless there are journal files, and all are readable. journalctl succeeds
// with none or only some, and the cursor would then pass the entries of the others.
func (j *journal) readableFiles() (files []string, err error) {
	dirs := []string{j.dir}
	if j.dir == "" {
		dirs = localDirectories()
	}
	for _, dir := range dirs {
		found, err := listReadable(dir, true)
		if errors.Is(err, fs.ErrPermission) {
			return nil, fmt.Errorf("%w; add the agent's user to the group systemd-journal, and restart the agent", err)
		}
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("no journal files in %s; check that journald runs, or set directory", strings.Join(dirs, " or "))
	}
	return files, nil
}

// checkOneMachine fails if the files of two machines have been written since then. journalctl
// merges them by time, and silently skips an entry that arrives after a newer one of the other.
func checkOneMachine(files []string, since time.Time) error {
	var first string
	for _, path := range files {
		machine := machineOf(path)
		if machine == "" || machine == first {
			continue
		}
		if info, err := os.Stat(path); err != nil || !info.ModTime().After(since) {
			continue
		}
		if first != "" {
			return fmt.Errorf("several machines write this journal, such as %s and %s, so entries that arrive late are skipped; "+
				"use a source and a directory for each, or SplitMode=none in journal-remote.conf", first, machine)
		}
		first = machine
	}
	return nil
}

// machineOf names the writer of MACHINE-ID/system.journal or remote-HOST.journal. It is empty for
// archived files, and where the path does not tell.
func machineOf(path string) string {
	dir, name := filepath.Base(filepath.Dir(path)), filepath.Base(path)
	if strings.Contains(name, "@") {
		return ""
	}
	if host, remote := strings.CutPrefix(name, "remote-"); remote {
		return strings.TrimSuffix(host, ".journal")
	}
	if _, isMachine := parseID([]byte(dir)); isMachine {
		return dir
	}
	return ""
}

// localDirectories returns the directories of this machine's journal.
func localDirectories() (dirs []string) {
	machine, _ := os.ReadFile("/etc/machine-id") // without it, those of all machines are checked
	for _, dir := range kinds.JournalDirectories() {
		dirs = append(dirs, filepath.Join(dir, strings.TrimSpace(string(machine))))
	}
	return dirs
}

// listReadable opens the journal files in dir. If top, it also looks where journalctl
// does: in the subdirectories that are named after a machine. Files may vanish meanwhile.
func listReadable(dir string, top bool) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, unlessGone(err)
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		_, isMachine := parseID([]byte(e.Name()))
		switch extension := filepath.Ext(path); {
		case top && isMachine && !e.Type().IsRegular():
			found, err := listReadable(path, false)
			if err != nil {
				return nil, err
			}
			files = append(files, found...)
		case extension == ".journal" || extension == ".journal~":
			// Without O_NONBLOCK, a named pipe would block this for ever.
			f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
			if unlessGone(err) != nil {
				return nil, err
			}
			if err == nil {
				_ = f.Close() // nothing was written
				files = append(files, path)
			}
		}
	}
	return files, nil
}

func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
