//go:build long

package cluster

import (
	"net"
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/failure"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestAFrozenNodeIsReportedAsUnreachable(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts, nobody reads
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = frozen.Close() }()
	c, err := admin.NewClient(frozen.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_, err = Status(t.Context(), c)
	if want := "the node has not answered within 15s; try another node with --server"; failure.ExitCode(err) != cli.ExitUnreachable || err.Error() != want {
		t.Errorf("got %v, want %q", err, want)
	}
}
