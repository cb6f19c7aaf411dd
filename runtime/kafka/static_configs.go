package kafka

import (
	"net"
	"strconv"

	"github.com/sluicehq/sluice/actors/broker"
)

// staticInt is a number that the node was started with, or else otherwise.
func staticInt(b *broker.Broker, name string, otherwise int) int {
	if b != nil {
		if n, err := strconv.Atoi(b.Settings().Configs[name]); err == nil {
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

func socketConfigsOf(b *broker.Broker) socketConfigs {
	return socketConfigs{
		requestMax: staticInt(b, "socket.request.max.bytes", sizeMax),
		receive:    staticInt(b, "socket.receive.buffer.bytes", -1),
		send:       staticInt(b, "socket.send.buffer.bytes", -1),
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
