//go:build !linux

package peeruid

import "net"

func lookup(net.Conn) (uint32, error) { return 0, ErrUnsupported }
