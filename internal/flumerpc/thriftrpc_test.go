package flumerpc_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/flumerpc/calls"
	"github.com/sluicehq/sluice/internal/flumerpc/thriftrpc"
	"github.com/sluicehq/sluice/persistence/record"
)

const thriftrpcLimit = 1 << 20

// thriftrpcServe answers each call of a client with what answer makes of its events.
func thriftrpcServe(conn net.Conn, answer func(*thriftrpc.Session, *record.Slab) error) {
	defer conn.Close()
	session := thriftrpc.NewSession(conn, conn)
	for {
		batch := record.NewSlab(100)
		if _, err := session.Read(batch, thriftrpcLimit); err != nil {
			return
		}
		err := session.Events(batch)
		if err != nil {
			err = session.Refuse(err.Error())
		} else {
			err = answer(session, batch)
		}
		batch.Release()
		if err != nil {
			return
		}
	}
}

// protocols are the client's two, by whether they are the compact one.
var protocols = map[string]bool{"compact": true, "binary": false}

func TestEventsArriveAsTheyWereSent(t *testing.T) {
	sent := record.NewSlab(1000)
	defer sent.Release()
	for i := range 300 {
		sent.Append(fmt.Appendf(nil, "%0*d", i, 0)) // i zeros: bodies of lengths of one byte and of two
		if i%2 == 1 {
			sent.SetHeader(i, "n", fmt.Appendf(nil, "%d", i))
			sent.SetHeader(i, "empty", nil)
		}
	}
	for name, compact := range protocols {
		t.Run(name, func(t *testing.T) {
			here, there := net.Pipe()
			got := make(chan string, 2)
			go thriftrpcServe(there, func(s *thriftrpc.Session, batch *record.Slab) error {
				got <- text(batch)
				if batch.Len() == 0 {
					return s.Answer(thriftrpc.Failed)
				}
				return s.Answer(thriftrpc.OK)
			})
			client := thriftrpc.NewClient(here, compact)
			defer client.Close()
			for i := range sent.Len() {
				client.Add(sent, i)
			}
			for _, want := range []struct {
				status thriftrpc.Status
				events string
			}{{thriftrpc.OK, text(sent)}, {thriftrpc.Failed, ""}} {
				status, err := client.Do(thriftrpcWithin())
				if status != want.status || err != nil {
					t.Fatalf("%v, %v, want %v", status, err, want.status)
				}
				if events := <-got; events != want.events {
					t.Errorf("arrived: %.200q, want %.200q", events, want.events)
				}
			}
		})
	}
}

func text(s *record.Slab) string {
	var b strings.Builder
	for i := range s.Len() {
		for name, value := range s.Headers(i) {
			fmt.Fprintf(&b, "%s=%s ", name, value)
		}
		fmt.Fprintf(&b, "%s\n", s.Body(i))
	}
	return b.String()
}

func thriftrpcWithin() time.Time { return time.Now().Add(20 * time.Second) }

// framed is a message behind its length.
func framed(message string) []byte {
	return append([]byte{0, 0, 0, byte(len(message))}, message...)
}

// Messages in the compact protocol: its mark, version and type, number 1, name.
const (
	ping = "\x82\x21\x01\x04ping"
	one  = "\x82\x21\x01\x06append" + "\x1c" + "\x28\x01a\x00" + "\x00" // a struct with field 2, "a"
	half = "\x82\x21\x01\x06append" + "\x1c" + "\x28\x09a\x00" + "\x00"
	more = one + "?"
)

func TestACallThatIsNoneOfFlumesIsRefused(t *testing.T) {
	for message, want := range map[string]string{
		one: "", ping: `unknown method "ping"`, half: "invalid Flume event", more: "after the events",
	} {
		conn := &thriftrpcScript{in: bytes.NewReader(framed(message))}
		session := thriftrpc.NewSession(conn, conn)
		batch := record.NewSlab(100)
		_, err := session.Read(batch, thriftrpcLimit)
		if err == nil {
			err = session.Events(batch)
		}
		if want == "" && (err != nil || text(batch) != "a\n") || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %q, %v, want %q", message, text(batch), err, want)
		}
		batch.Release()
	}
}

func TestAFrameIsBounded(t *testing.T) {
	conn := &thriftrpcScript{in: strings.NewReader("GET / HTTP/1.1\r\n")}
	if _, err := thriftrpc.NewSession(conn, conn).Read(record.NewSlab(100), thriftrpcLimit); !errors.Is(err, calls.ErrTooLarge) {
		t.Errorf("HTTP: %v", err)
	}
}

func FuzzThriftrpcSession(f *testing.F) {
	for _, message := range []string{ping, one, half, more, "\x80\x01\x00\x01\x00\x00\x00\x06append\x00\x00\x00\x01\x00"} {
		f.Add(framed(message))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		conn := &thriftrpcScript{in: bytes.NewReader(b)}
		session := thriftrpc.NewSession(conn, conn)
		for {
			batch := record.NewSlab(100)
			if _, err := session.Read(batch, thriftrpcLimit); err != nil {
				return
			}
			if session.Events(batch) == nil {
				_ = text(batch) // all of it is there
			}
			if batch.Len() > len(b) {
				t.Fatalf("%d events of %d bytes", batch.Len(), len(b))
			}
			batch.Release()
		}
	})
}

// thriftrpcScript is a connection whose client says what is in it.
type thriftrpcScript struct {
	net.Conn
	in io.Reader
}

func (s *thriftrpcScript) Read(b []byte) (int, error)       { return s.in.Read(b) }
func (s *thriftrpcScript) Write(b []byte) (int, error)      { return len(b), nil }
func (s *thriftrpcScript) SetReadDeadline(time.Time) error  { return nil }
func (s *thriftrpcScript) SetWriteDeadline(time.Time) error { return nil }
