package harness

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// TcpSocket is a TCP socket of a process.
type TcpSocket struct {
	Local, Remote int // ports
	listening     bool
}

// TcpSockets reads the node's sockets from /proc.
func (m *Member) TcpSockets() (all []TcpSocket) {
	t := m.C.T
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("skipped: sockets are read from /proc")
	}
	proc := fmt.Sprintf("/proc/%d", m.Is().Cmd.Process.Pid)
	fds, _ := filepath.Glob(proc + "/fd/*")
	own := map[string]bool{}
	for _, fd := range fds {
		target, _ := os.Readlink(fd) // it may have been closed
		own[target] = true
	}
	port := func(addr string) int {
		n, err := strconv.ParseUint(addr[strings.IndexByte(addr, ':')+1:], 16, 16)
		if err != nil {
			t.Fatal(err)
		}
		return int(n)
	}
	for _, table := range []string{"/net/tcp", "/net/tcp6"} {
		text, _ := os.ReadFile(proc + table) // IPv6 may be off
		for line := range strings.Lines(string(text)) {
			if f := strings.Fields(line); len(f) > 9 && own["socket:["+f[9]+"]"] {
				all = append(all, TcpSocket{port(f[1]), port(f[2]), f[3] == "0A"})
			}
		}
	}
	return all
}

// ListensOn fails unless the node listens on the ports of these addresses and no others.
func (m *Member) ListensOn(addrs ...string) {
	m.C.T.Helper()
	got := map[int]bool{}
	for _, s := range m.TcpSockets() {
		if s.listening {
			got[s.Local] = true
		}
	}
	if got, want := slices.Sorted(maps.Keys(got)), PortsOf(addrs...); !slices.Equal(got, want) {
		m.C.T.Errorf("%s listens on %v, want %v", m.Name(), got, want)
	}
}

func PortsOf(addrs ...string) (ports []int) {
	for _, addr := range addrs {
		_, text, _ := net.SplitHostPort(addr)
		port, _ := strconv.Atoi(text)
		ports = append(ports, port)
	}
	slices.Sort(ports)
	return ports
}
