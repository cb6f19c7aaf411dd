// Package freeport hands out loopback ports that stay free until their server binds them.
package freeport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// The ports that are handed out lie below those that Linux (32768), macOS and
// Windows (49152) give to whoever asks for any: nobody is given one by accident
// between its choice and its use, or while its process is down.
const firstPort, endPort = 20_000, 32_000

// A process hands out ports only from blocks that it has reserved, by binding the first
// port of each until it ends. So no other takes the port of a server that is down.
const blockPorts = 50

var ports = struct {
	sync.Mutex
	next     int
	reserved map[int]net.PacketConn // by the block's first port
}{next: firstPort + rand.IntN(endPort-firstPort), reserved: map[int]net.PacketConn{}}

// Port is a free port of 127.0.0.1 on which nobody listens, by TCP or UDP, and
// which a process finds free again after a restart. No two calls of a process
// answer the same one before all were handed out.
func Port() (int, error) {
	ports.Lock()
	defer ports.Unlock()
	for range endPort - firstPort {
		port := ports.next
		if ports.next++; ports.next == endPort {
			ports.next = firstPort
		}
		if reserveBlockOf(port) && isFree(fmt.Sprintf("127.0.0.1:%d", port)) {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no free port from %d to %d", firstPort, endPort-1)
}

// Addr is 127.0.0.1 with a free Port.
func Addr() (string, error) {
	port, err := Port()
	return fmt.Sprintf("127.0.0.1:%d", port), err
}

// reserveBlockOf reports whether this process has the port's block. The caller holds the lock.
func reserveBlockOf(port int) bool {
	first := port - port%blockPorts
	if ports.reserved[first] == nil {
		conn, err := net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", first))
		if err != nil {
			return false
		}
		ports.reserved[first] = conn
	}
	return true
}

func isFree(addr string) bool {
	tcp, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	udp, err := net.ListenPacket("udp", addr)
	if err != nil {
		tcp.Close()
		return false
	}
	return errors.Join(tcp.Close(), udp.Close()) == nil
}
