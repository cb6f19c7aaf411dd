package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"time"

	"github.com/sluicehq/sluice/internal/socketpath"
)

// WakeSocketName is a Unix socket that exists in a node's data directory while the node is
// killed or paused. Whoever connects is sent the Active as JSON, and may answer with a
// HealRequest; the connection then closes once the fault has ended.
const WakeSocketName = "chaos.sock"

const wakeTimeout = 3 * time.Second

// Stopped returns the fault that has killed or paused the node behind a wake socket.
func Stopped(ctx context.Context, socket string) (Active, error) {
	return talk(ctx, socket, func(Active, net.Conn) error { return nil })
}

// Wake ends a kill-node or pause-node early on those of its nodes that are on this machine,
// and returns their names.
func Wake(ctx context.Context, a Active) (woken []string) {
	for _, node := range a.Nodes {
		_, err := talk(ctx, a.WakeSockets[node], func(found Active, conn net.Conn) error {
			// Nodes on different machines may use the same path.
			if found.ID != a.ID || found.WakeSockets[node] == "" {
				return fmt.Errorf("node %s is not on this machine", node)
			}
			if err := json.NewEncoder(conn).Encode(HealRequest{ID: a.ID}); err != nil {
				return err
			}
			_, err := io.Copy(io.Discard, conn)
			return err
		})
		if err == nil {
			woken = append(woken, node)
		}
	}
	return woken
}

func talk(ctx context.Context, socket string, then func(Active, net.Conn) error) (a Active, err error) {
	if filepath.Base(socket) != WakeSocketName { // the path comes from another process
		return a, fmt.Errorf("%q is not a wake socket", socket)
	}
	short, done, err := socketpath.Short(socket)
	if err != nil {
		return a, err
	}
	defer done()
	conn, err := (&net.Dialer{Timeout: wakeTimeout}).DialContext(ctx, "unix", short)
	if err != nil {
		return a, err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(wakeTimeout)); err != nil {
		return a, err
	}
	if err := json.NewDecoder(conn).Decode(&a); err != nil {
		return a, err
	}
	return a, then(a, conn)
}
