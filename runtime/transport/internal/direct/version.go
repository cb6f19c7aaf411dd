//go:build !sluice_any_nats

package direct

import "github.com/nats-io/nats-server/v2/server"

// The build fails here with a later series of the NATS server than hijack was checked with: the
// compiler cannot see private fields, or what the server does with them. Either run
//
//	go mod edit -replace github.com/nats-io/nats-server/v2=github.com/nats-io/nats-server/v2@v2.15.4
//
// or build with -tags=sluice_any_nats, which leaves the check to Supported.
const tooNew = "2.15.x is the newest nats-server for sluice: pin it as this file says"

var _ = map[string]bool{tooNew: true, min(server.VERSION, tooNew): true}
