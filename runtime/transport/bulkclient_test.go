package transport

import (
	"bufio"
	"bytes"
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"
)

func TestBulkClientCarriesEverySizeAnswersPingsAndReconnects(t *testing.T) {
	key, _ := nkeys.CreateUser()
	public, _ := key.PublicKey()
	s, err := server.NewServer(&server.Options{
		DontListen: true, NoLog: true, NoSigs: true, MaxPayload: serverPayload, Nkeys: []*server.NkeyUser{{Nkey: public}},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	defer s.Shutdown()
	if !s.ReadyForConnections(readyMax) {
		t.Fatal("no server")
	}
	got, troubles, conns := make(chan []byte, 64), make(chan error, 64), make(chan net.Conn, 64)
	client := func(subject string, key nkeys.KeyPair) *bulkClient {
		return &bulkClient{
			key: key, subject: subject, receive: func(b []byte) { got <- bytes.Clone(b) }, trouble: func(err error) { troubles <- err },
			dial: func() (net.Conn, error) {
				c, err := s.InProcessConn()
				if subject == "to" {
					conns <- c
				}
				return c, err
			},
		}
	}
	stranger, _ := nkeys.CreateUser()
	if client("stranger", stranger).start() == nil {
		t.Error("a key that the server does not know was let in")
	}
	from, to := client("from", key), client("to", key)
	for _, c := range []*bulkClient{from, to} {
		if err := c.start(); err != nil {
			t.Fatal(err)
		}
		defer c.close()
	}

	for _, size := range []int{0, 1, bulkFrameMax, pipeBytes, pipeBytes + 1, serverPayload} {
		sent := bytes.Repeat([]byte("\r\nPING\r\n"), size/8+1)[:size]
		if err := from.publish("to", sent); err != nil {
			t.Fatal(err)
		}
		from.flush()
		if b := <-got; !bytes.Equal(b, sent) {
			t.Fatalf("sent %d bytes, got %d others", size, len(b))
		}
	}

	_ = (<-conns).Close()
	if <-troubles == nil {
		t.Error("the lost connection was reported without a cause")
	}
	for arrived := false; !arrived; {
		_ = from.publish("to", []byte("again"))
		from.flush()
		select {
		case b := <-got:
			arrived = string(b) == "again"
		case <-time.After(10 * time.Millisecond): // not subscribed yet
		}
	}

	near, far := net.Pipe()
	pinged := &bulkClient{}
	pinged.out = bufio.NewWriter(near)
	go func() { _, _ = far.Write([]byte("PING\r\n")) }()
	go func() { _ = pinged.read(bufio.NewReader(near), false) }()
	defer func() { _ = near.Close() }()
	if line, err := bufio.NewReader(far).ReadString('\n'); line != "PONG\r\n" {
		t.Errorf("a PING was answered with %q, %v", line, err)
	}
}
