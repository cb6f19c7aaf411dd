package chaoscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/runtime/admin"
)

// requestTimeout is short because a paused node accepts connections and never answers.
const requestTimeout = 8 * time.Second

// node is the node that --server names.
type node struct {
	client *admin.Client
	dir    string // its data directory, if --server is a path
}

func withNode(cmd *cobra.Command) func() (node, error) {
	connect := nodeflags.WithServer(cmd)
	return func() (n node, err error) {
		server := cmd.Flags().Lookup("server").Value.String()
		if !cmd.Flags().Changed("server") {
			server = cmp.Or(os.Getenv("SLUICE_SERVER"), server)
		}
		path := strings.TrimPrefix(strings.TrimPrefix(server, "unix:"), "//")
		if filepath.Base(path) == admin.SocketName {
			path = filepath.Dir(path)
		}
		path = storedir.Follow(path)
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			n.dir = path
		}
		n.client, err = connect()
		return n, err
	}
}

// stopped returns the fault that has killed or paused the node, if its data directory is known.
func (n node) stopped(ctx context.Context) (chaos.Active, bool) {
	if n.dir == "" {
		return chaos.Active{}, false
	}
	socket := filepath.Join(n.dir, chaos.WakeSocketName)
	a, err := chaos.Stopped(ctx, socket)
	for name := range a.WakeSockets { // the node may see its directory under another path
		a.WakeSockets[name] = socket
	}
	return a, err == nil
}

// retryWhileStopping calls done until it returns true, for as long as a node may take between
// accepting a kill or a pause and opening its wake socket.
func retryWhileStopping(done func() bool) {
	for limit := time.Now().Add(2 * time.Second); !done() && time.Now().Before(limit); {
		time.Sleep(50 * time.Millisecond)
	}
}

// request calls the node, and explains its silence.
func request[T any](ctx context.Context, n node, call func(context.Context) (T, error)) (answer T, err error) {
	if a, ok := n.stopped(ctx); ok {
		return answer, fmt.Errorf("%w: %s lasts another %v; end it with sluice chaos heal --server %s", admin.ErrUnreachable, a.Summary, roundUp(a.Left()), n.dir)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answer, err = call(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w within %v", admin.ErrUnreachable, requestTimeout)
	}
	if errors.Is(err, admin.ErrUnreachable) && n.dir == "" {
		err = fmt.Errorf("%w\nif a fault has killed or paused this node, ask another one, or pass its data directory as --server", err)
	}
	return answer, err
}
