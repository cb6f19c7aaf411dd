package kerberos

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"
)

const (
	maxReplyBytes = 1 << 20
	// resendAfter is how long after an attempt's patience a datagram counts as lost.
	resendAfter = 2 * time.Second
)

// roundTrip sends a request to one KDC, and waits for its reply until ctx ends.
func roundTrip(ctx context.Context, a attempt, r kdcRequest) ([]byte, error) {
	if a.network == "https" {
		return a.askProxy(ctx, r)
	}
	conn, err := new(net.Dialer).DialContext(ctx, a.network, a.address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	if a.network == "udp" {
		return exchangeDatagrams(conn, r.message, a.patience+resendAfter)
	}
	if _, err := conn.Write(framed(r.message)); err != nil {
		return nil, err
	}
	return a.readFrame(conn)
}

// exchangeDatagrams repeats message, with exponential backoff, until it is answered or conn fails.
func exchangeDatagrams(conn net.Conn, message []byte, wait time.Duration) ([]byte, error) {
	reply := make([]byte, 64<<10)
	for ; ; wait *= 2 {
		if _, err := conn.Write(message); err != nil {
			return nil, err
		}
		_ = conn.SetReadDeadline(time.Now().Add(wait)) // if conn is closed, Read says so
		if n, err := conn.Read(reply); !errors.Is(err, os.ErrDeadlineExceeded) {
			return reply[:n], err
		}
	}
}

// framed puts a length of four bytes before data.
func framed(data []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...)
}

func (e endpoint) readFrame(in io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(in, binary.BigEndian, &size); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s closed the connection", e.address)
	} else if err != nil {
		return nil, err
	}
	if size > maxReplyBytes {
		return nil, e.notAKDC()
	}
	reply := make([]byte, size)
	_, err := io.ReadFull(in, reply)
	return reply, err
}

func (e endpoint) notAKDC() error { return fmt.Errorf("%s does not answer as a KDC", e.address) }
