package daemon

import (
	"io"
	"net"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/faults/process"
)

// clusterIdleBuffers bounds the unused buffers of a cluster node. Its replication queues
// peak briefly, and what the pool keeps of those peaks was a third of its memory.
const clusterIdleBuffers = 16 << 20

// limitMemory fits the Go runtime to the node's memory, and returns m with its
// defaults. These are settings of the process, so the node leaves them to its
// program.
func limitMemory(m config.Memory, clustered bool) config.Memory {
	m = m.WithDefaults()
	idle := m.Budget / 4
	if clustered {
		idle = min(idle, clusterIdleBuffers)
	}
	record.LimitIdleBuffers(idle)
	if m.Limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		// The rest is for what Go does not count: mapped files, sockets, page cache.
		debug.SetMemoryLimit(m.Limit / 4 * 3)
	}
	return m
}

// surviveClosedOutput keeps the process running when the reader of its output exits.
func surviveClosedOutput() {
	// An ignored signal would be ignored by the commands of sources, too.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
}

// notifySystemd tells a service manager of type notify how the process does.
func notifySystemd(state string) {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return
	}
	if path[0] == '@' {
		path = "\x00" + path[1:]
	}
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		return
	}
	_, _ = io.WriteString(c, state) // systemd times out and says so
	_ = c.Close()
}

// allowNodeFaults enables kill-node and pause-node, if the process is the daemon's own.
func (d *Daemon) allowNodeFaults() {
	if !d.o.Standalone || !d.o.Config.AllowChaos {
		return
	}
	var files []string
	for _, def := range d.defs {
		if def.Remote == nil {
			files = append(files, def.Paths...)
		}
	}
	self, err := process.New(d.o.Config.Dir, files)
	if err != nil {
		d.o.Log.Warn("kill-node and pause-node are not available", "err", err)
		return
	}
	d.node.Chaos.Local.OwnProcess(self)
}
