//go:build sluice_any_nats

package direct

import (
	"net"

	"github.com/nats-io/nats-server/v2/server"
)

// canCreateRoutes is false: an unknown server may lack the function, which would fail the link.
const canCreateRoutes = false

func acceptRoute(_ *server.Server, conn net.Conn) { _ = conn.Close() }
