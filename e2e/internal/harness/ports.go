package harness

import (
	"net"
	"testing"

	"github.com/sluicehq/sluice/internal/load/freeport"
)

// FreeAddr is an address that nobody listens on; a node finds its own free when
// it starts again.
func FreeAddr(t *testing.T) string {
	t.Helper()
	addr, err := freeport.Addr()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

// FreePort is one that nobody listens on.
func FreePort(t *testing.T) string {
	t.Helper()
	_, p, err := net.SplitHostPort(FreeAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	return p
}
