package flumeng

import (
	"encoding/binary"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/sluicehq/sluice/internal/durable"
)

// enterJPS writes the file from which jps lists a process on Linux. After a kill, the next JVM
// of the user deletes it, and jps is one.
func enterJPS(args []string) (leave func()) {
	dir := openPerfDir()
	if dir == nil {
		return func() {}
	}
	name := strconv.Itoa(os.Getpid())
	// An existing file may be that of a JVM in another container, which would crash if it were truncated.
	_ = dir.Remove(name)
	_ = dir.WriteFile(name, perfData(mainClass+" "+strings.Join(args, " ")), 0o600)
	return func() {
		_ = dir.Remove(name)
		_ = dir.Close()
	}
}

// openPerfDir returns HotSpot's directory for this user, or nil if it is a link or others can write to it.
func openPerfDir() *os.Root {
	me, err := user.Current()
	if err != nil {
		return nil
	}
	path := "/tmp/hsperfdata_" + me.Username // whatever TMPDIR says
	_ = os.Mkdir(path, 0o755)                // Lstat tells
	info, err := os.Lstat(path)
	if err != nil || !info.IsDir() || info.Mode()&0o022 != 0 {
		return nil
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || int(stat.Uid) != os.Geteuid() {
		return nil
	}
	dir, _ := os.OpenRoot(path) // nil on an error
	return dir
}

// perfHeader begins a file in HotSpot's PerfData format, version 2.0.
type perfHeader struct {
	Magic                               uint32
	ByteOrder, Major, Minor, Accessible uint8 // byte order 0 is big-endian
	UsedBytes, OverflowBytes            uint32
	Modified                            uint64
	EntriesOffset, Entries              uint32
}

// perfEntry precedes the name and the value of a counter. Its offsets count from its own start.
type perfEntry struct {
	Bytes, NameOffset, ValueBytes   uint32
	Type, Flags, Units, Variability uint8
	ValueOffset                     uint32
}

const (
	perfMagic     = 0xcafec0c0
	perfString    = 5 // Units
	perfConstant  = 1 // Variability
	perfAlignment = 8
)

// perfData encodes the counters that jps reads.
func perfData(command string) []byte {
	entries := [][]byte{
		stringCounter("sun.rt.javaCommand", command),
		stringCounter("java.rt.vmArgs", ""),
		stringCounter("java.rt.vmFlags", ""),
		// Not attachable. Otherwise jstack and jcmd would send SIGQUIT, which ends a Go program.
		stringCounter("sun.rt.jvmCapabilities", strings.Repeat("0", 64)),
	}
	body := slices.Concat(entries...)
	header := perfHeader{Magic: perfMagic, Major: 2, Accessible: 1, Entries: uint32(len(entries))}
	header.EntriesOffset = uint32(binary.Size(header))
	header.UsedBytes = header.EntriesOffset + uint32(len(body))
	data, _ := binary.Append(nil, binary.BigEndian, header) // its size is fixed
	data = append(data, body...)
	// Some JVMs map only files of whole pages.
	return append(data, make([]byte, os.Getpagesize()-len(data)%os.Getpagesize())...)
}

// stringCounter encodes an entry. Name and value each end with a zero byte.
func stringCounter(name, value string) []byte {
	entry := perfEntry{Type: 'B', Units: perfString, Variability: perfConstant, ValueBytes: uint32(len(value) + 1)}
	entry.NameOffset = uint32(binary.Size(entry))
	entry.ValueOffset = entry.NameOffset + uint32(len(name)+1)
	entry.Bytes = (entry.ValueOffset + entry.ValueBytes + perfAlignment - 1) / perfAlignment * perfAlignment
	data := make([]byte, entry.Bytes)
	_, _ = binary.Encode(data, binary.BigEndian, entry) // it fits
	copy(data[entry.NameOffset:], name)
	copy(data[entry.ValueOffset:], value)
	return data
}

const mainClass = "org.apache.flume.node.Application"

// EnterProcessLists is called first in main, and leave before the process exits. For any command but
// "flume-ng agent" they do nothing. If Enter fails, the agent runs under its plain command line.
//
// A Go program cannot lengthen its command line, so Enter executes it again, with the same process id:
//
//	/opt/flume/bin/flume-ng org.apache.flume.node.Application bin/flume-ng agent -n a1
//
// That shows FLUME_HOME, the class and the original line, to which the second run resets os.Args.
func EnterProcessLists() (leave func()) {
	if len(os.Args) > 2 && os.Args[1] == mainClass {
		os.Args = os.Args[2:]
	} else if isAgent(os.Args) {
		execWithClass()
	}
	if !isAgent(os.Args) {
		return func() {}
	}
	return enterJPS(os.Args[2:])
}

func isAgent(args []string) bool {
	return len(args) > 1 && filepath.Base(args[0]) == "flume-ng" && (args[1] == "agent" || args[1] == "node")
}

// execWithClass returns only if it fails.
func execWithClass() {
	self, err := os.Executable()
	if err != nil {
		return
	}
	link, err := exec.LookPath(os.Args[0])
	if err == nil {
		link, err = filepath.Abs(link)
	}
	if err != nil {
		link = os.Args[0]
	}
	// The executed path names the process for pgrep. After "exec -a", link is another program.
	if durable.SameFile(link, self) {
		self = link
	}
	_ = syscall.Exec(self, slices.Concat([]string{link, mainClass}, os.Args), os.Environ())
}
