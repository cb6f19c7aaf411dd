//go:build !sluice_any_nats

package direct

import (
	"net"
	"net/url"
	"unsafe"

	"github.com/nats-io/nats-server/v2/server"
)

// canCreateRoutes names the one version whose createRoute was compared with the declaration
// below. Neither the compiler nor the linker does that.
const canCreateRoutes = server.VERSION == "2.15.4"

//go:linkname createRoute github.com/nats-io/nats-server/v2/server.(*Server).createRoute
func createRoute(s *server.Server, conn net.Conn, dialed *url.URL, kind server.RouteType, gossipMode byte, account string) unsafe.Pointer

func acceptRoute(s *server.Server, conn net.Conn) {
	const gossipDefault = 0
	createRoute(s, conn, nil, server.Implicit, gossipDefault, "")
}
