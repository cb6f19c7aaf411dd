package kafkaclient

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestASlowBrokerGetsThroughInTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// An address is the number of seconds that its broker takes to answer.
		f := &failover{failures: map[string]failure{}, next: func(_ context.Context, _, address string) (net.Conn, error) {
			seconds, err := strconv.Atoi(address)
			client, server := net.Pipe()
			time.AfterFunc(time.Duration(seconds)*time.Second, func() { _, _ = server.Write([]byte{0}) })
			return client, err
		}}
		handshake := func(address string) error {
			c, err := f.dial(t.Context(), "tcp", address)
			if err == nil {
				_, err = io.ReadFull(c, []byte{0})
				err = errors.Join(err, c.Close())
			}
			return err
		}
		if err := handshake("7"); err != nil {
			t.Fatalf("the client stopped using the only broker: %v", err)
		}
		if handshake("3") == nil {
			t.Fatal("a silent broker was waited for though another one answers")
		}
		if err := handshake("3"); err == nil || !strings.Contains(err.Error(), errHung.Error()) {
			t.Fatalf("dialing it again at once: %v, want %v", err, errHung)
		}
		time.Sleep(shunFor + time.Second)
		if err := handshake("3"); err != nil {
			t.Errorf("the second attempt, with twice the time: %v", err)
		}
		time.Sleep(time.Minute) // the watchers end
	})
}
