package flumerpc_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/flumerpc/avrorpc"
	"github.com/sluicehq/sluice/internal/flumerpc/calls"
	"github.com/sluicehq/sluice/persistence/record"
)

const limit = 1 << 20

// serve answers the calls of one client: OK to those that have one event, FAILED to
// others, and an error where there is no event.
func serve(t *testing.T, server *avrorpc.Server, conn net.Conn) {
	session := server.NewSession(conn, bufio.NewReader(conn))
	go func() {
		defer conn.Close()
		for {
			head, err := session.Wait()
			if err != nil {
				return
			}
			batch := record.NewSlab(100)
			name, args, err := session.Read(head, batch, limit)
			if err != nil {
				t.Logf("cut off: %v", err)
				return
			}
			if name == "" {
				continue
			}
			_, err = batch.MarkFlumeEvents(args)
			switch {
			case err != nil:
				err = session.Refuse(err.Error())
			case batch.Len() == 1:
				err = session.Answer(avrorpc.OK)
			default:
				err = session.Answer(avrorpc.Failed)
			}
			if err != nil {
				return
			}
		}
	}()
}

func within() time.Time { return time.Now().Add(20 * time.Second) }

func bytesOf(b ...byte) func([]byte) []byte {
	return func(dst []byte) []byte { return append(dst, b...) }
}

var (
	oneEvent  = bytesOf(2, 0, 2, 'a', 0)
	twoEvents = bytesOf(4, 0, 2, 'a', 0, 2, 'b', 0)
)

func TestACallIsAnswered(t *testing.T) {
	for _, level := range []int{-1, 0, 6} {
		here, there := net.Pipe()
		if level >= 0 {
			here, _ = avrorpc.Deflate(here, level)
			there = avrorpc.Inflate(there)
		}
		serve(t, new(avrorpc.Server), there)
		client := avrorpc.NewClient(here)
		for range 2 { // with a handshake, and without
			if status, err := client.Do(calls.AppendBatch, oneEvent, within()); status != avrorpc.OK || err != nil {
				t.Errorf("level %d: one event: %v, %v", level, status, err)
			}
			if status, err := client.Do(calls.AppendBatch, twoEvents, within()); status != avrorpc.Failed || err != nil {
				t.Errorf("level %d: two events: %v, %v", level, status, err)
			}
		}
		if _, err := client.Do(calls.AppendBatch, bytesOf(2, 9), within()); err == nil || !strings.Contains(err.Error(), "not an Avro-encoded Flume event") {
			t.Errorf("level %d: half an event: %v", level, err)
		}
		client.Close()
	}
}

// Java's client names its protocol by a hash at first, and cuts messages into parts.
func TestAClientOfAnotherVersionIsAskedForItsProtocol(t *testing.T) {
	here, there := net.Pipe()
	server := new(avrorpc.Server)
	serve(t, server, there)
	offer := func(text string) []byte {
		b := append(bytes.Repeat([]byte{7}, 16), 0)
		if text != "" {
			b = append(append(b[:16], 2, byte(2*len(text))), text...)
		}
		return append(append(b, bytes.Repeat([]byte{8}, 16)...), 0)
	}
	call := append([]byte{0, 22}, "appendBatch"...)
	call = oneEvent(call)
	ask := func(conn net.Conn, serial uint32, message []byte) []byte {
		t.Helper()
		b := binary.BigEndian.AppendUint32(nil, serial)
		b = binary.BigEndian.AppendUint32(b, uint32((len(message)+9)/10))
		for len(message) > 0 {
			part := message[:min(10, len(message))]
			b = append(binary.BigEndian.AppendUint32(b, uint32(len(part))), part...)
			message = message[len(part):]
		}
		if err := conn.SetDeadline(within()); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write(b); err != nil {
			t.Fatal(err)
		}
		head, err := avrorpc.ReadHead(conn)
		if err != nil || head.Serial != serial {
			t.Fatalf("answer %d to %d: %v", head.Serial, serial, err)
		}
		answer := record.NewSlab(100)
		if _, err := avrorpc.ReadMessage(conn, head, answer, limit); err != nil {
			t.Fatal(err)
		}
		return answer.Buffer()
	}
	const none, client = 4, 2 // of the enum HandshakeMatch
	if got := ask(here, 5, append(offer(""), call...)); got[0] != none || !strings.Contains(string(got), "AvroSourceProtocol") {
		t.Fatalf("an unknown hash: %q", got)
	}
	if got := ask(here, 6, append(offer("{}"), call...)); got[0] != client || !bytes.HasSuffix(got, []byte{0, 0, 0}) {
		t.Fatalf("with the text: %q", got)
	}
	if got := ask(here, 7, call); !bytes.Equal(got, []byte{0, 0, 0}) {
		t.Fatalf("without a handshake: %q", got)
	}
	here.Close()
	here, there = net.Pipe()
	serve(t, server, there)
	if got := ask(here, 1, append(offer(""), 0, 0)); got[0] != client { // a ping
		t.Fatalf("the hash, known by now: %q", got)
	}
	here.Close()
}

func TestAMessageIsBounded(t *testing.T) {
	for name, b := range map[string][]byte{
		"parts":    {0, 0, 0, 1, 255, 255, 255, 255},
		"its part": {0, 0, 0, 1, 0, 0, 0, 1, 127, 255, 255, 255},
		"HTTP":     []byte("GET / HTTP/1.1\r\n"),
	} {
		r := bytes.NewReader(b)
		head, err := avrorpc.ReadHead(r)
		if err == nil {
			_, err = avrorpc.ReadMessage(r, head, record.NewSlab(100), limit)
		}
		if !errors.Is(err, calls.ErrTooLarge) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzSession(f *testing.F) {
	f.Add([]byte{0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 2, 0, 0})
	f.Add(append([]byte{0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 36}, make([]byte, 36)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		conn := &script{in: bytes.NewReader(b)}
		session := new(avrorpc.Server).NewSession(conn, conn)
		for {
			head, err := session.Wait()
			if err != nil {
				return
			}
			batch := record.NewSlab(100)
			name, args, err := session.Read(head, batch, limit)
			if err != nil {
				return
			}
			if name != "" && args > len(batch.Buffer()) {
				t.Fatalf("the arguments begin at %d of %d", args, len(batch.Buffer()))
			}
			batch.Release()
		}
	})
}

// script is a connection whose client says what is in it.
type script struct {
	net.Conn
	in io.Reader
}

func (s *script) Read(b []byte) (int, error)       { return s.in.Read(b) }
func (s *script) Write(b []byte) (int, error)      { return len(b), nil }
func (s *script) SetReadDeadline(time.Time) error  { return nil }
func (s *script) SetWriteDeadline(time.Time) error { return nil }
