package direct

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
)

func TestAnythingButAPubWithinTheLimitIsRefused(t *testing.T) {
	for input, want := range map[string]error{
		"PUB bulk 3\r\nabc\r\n":            nil,
		"PUB bulk 3\r\nab":                 io.ErrUnexpectedEOF,
		"PUB bulk 2\r\nabc\r\n":            ErrProtocol,
		"PUB bulk 4\r\nabcd\r\n":           ErrProtocol,
		"PUB bulk -1\r\n":                  ErrProtocol,
		"3\r\nabc\r\n":                     ErrProtocol,
		strings.Repeat("x", 2*bufferBytes): ErrProtocol,
	} {
		if _, err := readFrame(bufio.NewReader(strings.NewReader(input)), 3); !errors.Is(err, want) {
			t.Errorf("%.30q: got %v, want %v", input, err, want)
		}
	}
}

type recorder struct {
	net.Conn
	wire bytes.Buffer
}

func (r *recorder) Write(b []byte) (int, error) { return r.wire.Write(b) }

func FuzzFramesArriveAsTheyWereSent(f *testing.F) {
	f.Add([]byte("PUB bulk 1\r\n"), []byte("\r\n"))
	f.Add([]byte{}, make([]byte, 3*bufferBytes))
	f.Fuzz(func(t *testing.T, own, spliced []byte) {
		_, _ = readFrame(bufio.NewReader(bytes.NewReader(own)), 1<<20) // must not panic
		frames, conn := make([]wirebuf.Vector, 3), &recorder{}
		for i := range frames {
			frames[i].Own = bytes.Clone(own)
			frames[i].Splice(spliced)
			frames[i].Own = append(frames[i].Own, byte(i))
		}
		if err := (&Sender{conn: conn}).Write(frames); err != nil {
			t.Fatal(err)
		}
		r := bufio.NewReader(&conn.wire)
		for i := range frames {
			want := bytes.Join([][]byte{own, spliced, {byte(i)}}, nil)
			if got, err := readFrame(r, len(want)); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("frame %d: got %.40q, %v; want %.40q", i, got, err, want)
			}
		}
	})
}

func TestTheServersPrivateFieldsAreFoundByNameAndType(t *testing.T) {
	if !Supported() {
		t.Error(`the NATS server of go.mod lacks them; see "Upgrading NATS or Raft" in CONTRIBUTING.md`)
	}
	for _, other := range []any{&struct{ conn net.Conn }{}, &struct{ nc io.Closer }{}} {
		if field[net.Conn](other, "nc") != nil {
			t.Errorf("%T is taken for a client of the server", other)
		}
	}
}

func TestCreateRouteWasCheckedForThisServer(t *testing.T) {
	if !canCreateRoutes {
		t.Error(`the NATS server of go.mod is another; see "Upgrading NATS or Raft" in CONTRIBUTING.md`)
	}
}
