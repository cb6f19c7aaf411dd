// Package peeruid asks the kernel which local user owns the other end of a connection.
package peeruid

import (
	"errors"
	"net"
)

// ErrUnsupported is what Of returns on systems other than Linux.
var ErrUnsupported = errors.New("this system does not tell which user a connection belongs to")

// Of returns the user id that owns the other end of c, a Unix or loopback TCP connection.
// It fails unless the answer is certain, as when that end has been closed.
func Of(c net.Conn) (uint32, error) { return lookup(c) }
