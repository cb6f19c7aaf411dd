// Package journaltest writes real journal files for tests, through systemd-journal-remote.
package journaltest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Journal is a directory of journal files. One goroutine at a time uses it.
type Journal struct {
	Dir string
	// Boot and Clock are the boot ID and the wall clock of the next entry.
	Boot  string
	Clock time.Time

	t       testing.TB
	writer  string
	uptime  time.Duration
	rotated int
}

// New makes an empty journal, or skips the test.
func New(t testing.TB) *Journal {
	t.Helper()
	const writer = "/usr/lib/systemd/systemd-journal-remote"
	for _, program := range []string{"journalctl", writer} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s: apt install systemd-journal-remote", program)
		}
	}
	j := &Journal{Dir: t.TempDir(), Boot: BootID(1), Clock: time.Now().Add(-time.Hour), t: t, writer: writer}
	j.must(j.Import(nil))
	return j
}

// BootID is the ID of the nth boot.
func BootID(n int) string { return fmt.Sprintf("%032x", n) }

func (j *Journal) must(err error) {
	j.t.Helper()
	if err != nil {
		j.t.Fatal(err)
	}
}

// Active is the file that gets new entries.
func (j *Journal) Active() string { return filepath.Join(j.Dir, "system.journal") }

// Reboot starts the nth boot.
func (j *Journal) Reboot(n int) { j.Boot, j.uptime = BootID(n), 0 }

// Entry returns the next entry, of fields such as "MESSAGE=hello", for Import.
func (j *Journal) Entry(fields ...string) []byte {
	j.Clock = j.Clock.Add(time.Millisecond)
	j.uptime += time.Millisecond
	entry := fmt.Appendf(nil, "__REALTIME_TIMESTAMP=%d\n__MONOTONIC_TIMESTAMP=%d\n_BOOT_ID=%s\n", j.Clock.UnixMicro(), j.uptime.Microseconds(), j.Boot)
	for _, field := range fields {
		name, content, _ := strings.Cut(field, "=")
		entry = append(entry, name+"\n"...)
		entry = binary.LittleEndian.AppendUint64(entry, uint64(len(content)))
		entry = append(entry, content+"\n"...)
	}
	return append(entry, '\n')
}

// Import appends the entries that it reads to the active file.
func (j *Journal) Import(entries io.Reader) error {
	if entries == nil {
		entries = strings.NewReader("")
	}
	cmd := exec.Command(j.writer, "--output="+j.Active(), "-")
	cmd.Stdin = entries
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", j.writer, err, output)
	}
	return nil
}

// Write appends entries, each of which is a list of fields.
func (j *Journal) Write(entries ...[]string) {
	j.t.Helper()
	var all bytes.Buffer
	for _, fields := range entries {
		all.Write(j.Entry(fields...))
	}
	j.must(j.Import(&all))
}

// Log appends an entry for each message.
func (j *Journal) Log(messages ...string) {
	j.t.Helper()
	var entries [][]string
	for _, message := range messages {
		entries = append(entries, []string{"MESSAGE=" + message})
	}
	j.Write(entries...)
}

// Rotate archives the active file and returns its new path. The next file continues
// its sequence numbers, as with journald.
func (j *Journal) Rotate() string {
	j.t.Helper()
	// Offsets in a file's header; see https://systemd.io/JOURNAL_FILE_FORMAT.
	const seqnumID, tailSeqnum = 72, 160
	old, err := os.ReadFile(j.Active())
	j.must(err)
	next := Journal{Dir: j.t.TempDir(), writer: j.writer}
	j.must(next.Import(nil))
	empty, err := os.ReadFile(next.Active())
	j.must(err)
	copy(empty[seqnumID:], old[seqnumID:seqnumID+16])
	copy(empty[tailSeqnum:], old[tailSeqnum:tailSeqnum+8])
	j.must(os.WriteFile(next.Active(), empty, 0o600))

	archived := j.archive()
	j.must(os.Rename(next.Active(), j.Active()))
	return archived
}

// Restart is Rotate, but the next file has sequence numbers of its own, as when journald cannot read the last one.
func (j *Journal) Restart() string {
	j.t.Helper()
	archived := j.archive()
	j.must(j.Import(nil))
	return archived
}

func (j *Journal) archive() string {
	j.t.Helper()
	j.rotated++
	archived := filepath.Join(j.Dir, fmt.Sprintf("system@%d.journal", j.rotated))
	j.must(os.Rename(j.Active(), archived))
	return archived
}

// ServiceEntry has the fields that journald gives a line on a service's standard output.
func ServiceEntry(message string) []string {
	return []string{
		"_TRANSPORT=stdout", "_STREAM_ID=5c1f0e3b7a9d4c2e8f6a1b3d5e7f9a0c", "PRIORITY=6", "SYSLOG_FACILITY=3", "SYSLOG_IDENTIFIER=shop",
		"_PID=4711", "_UID=998", "_GID=998", "_COMM=shop", "_EXE=/usr/bin/shop", "_CMDLINE=/usr/bin/shop --config /etc/shop.yaml",
		"_CAP_EFFECTIVE=0", "_SYSTEMD_CGROUP=/system.slice/shop.service", "_SYSTEMD_UNIT=shop.service", "_SYSTEMD_SLICE=system.slice",
		"_SYSTEMD_INVOCATION_ID=0a9f7e5d3b1a6f8e2c4d9a7b3e0f1c5d", "_MACHINE_ID=3d5e7f9a0c5c1f0e3b7a9d4c2e8f6a1b", "_HOSTNAME=web-1",
		"MESSAGE=" + message,
	}
}
