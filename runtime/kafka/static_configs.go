package kafka

import (
	"net"
	"strconv"

	"github.com/sluicehq/sluice/actors/broker"
)

// staticInt is a number that the node was started with, or else otherwise.
func staticInt(catalog *broker.Catalog, name string, otherwise int) int {
	if catalog != nil {
		if n, err := strconv.Atoi(catalog.Settings().Configs[name]); err == nil {
			return n
		}
	}
	return otherwise
}

// socketConfigs are the socket.* configs of client connections.
type socketConfigs struct {
	requestMax    int // socket.request.max.bytes
	receive, send int // socket.receive.buffer.bytes, socket.send.buffer.bytes; -1: the kernel's
}

func socketConfigsOf(catalog *broker.Catalog) socketConfigs {
	return socketConfigs{
		requestMax: staticInt(catalog, "socket.request.max.bytes", sizeMax),
		receive:    staticInt(catalog, "socket.receive.buffer.bytes", -1),
		send:       staticInt(catalog, "socket.send.buffer.bytes", -1),
	}
}

// setBuffers sizes the kernel's buffers. That fails only for a socket that is closed
// already, which its first read reports.
func (c socketConfigs) setBuffers(socket net.Conn) {
	tcp, ok := socket.(*net.TCPConn)
	if ok && c.receive > 0 {
		_ = tcp.SetReadBuffer(c.receive)
	}
	if ok && c.send > 0 {
		_ = tcp.SetWriteBuffer(c.send)
	}
}
