package kindtest_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/flumerpc/thriftrpc"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// thriftCall sends bodies, each with the header h=v.
func thriftCall(client *thriftrpc.Client, bodies ...string) (thriftrpc.Status, error) {
	slab := record.NewSlab(1000)
	defer slab.Release()
	for i, body := range bodies {
		slab.Append([]byte(body))
		slab.SetHeader(i, "h", []byte("v"))
		client.Add(slab, i)
	}
	return client.Do(time.Now().Add(20 * time.Second))
}

func TestThrift(t *testing.T) {
	sourcetest.Run(t, sourcetest.Subject{Kind: "thrift", New: builtIn.New, Place: func(*testing.T) sourcetest.Place {
		return sourcetest.Place{Settings: kindtest.Settings(), Feed: func(ctx context.Context, src api.Source, first, n int) error {
			conn, err := kindtest.Connect(ctx, "tcp", src)
			if err != nil {
				return err
			}
			client := thriftrpc.NewClient(conn, true)
			defer client.Close()
			defer context.AfterFunc(ctx, func() { client.Close() })()
			return feedCalls(first, n, func(bodies []string) (bool, error) {
				status, err := thriftCall(client, bodies...)
				return status == thriftrpc.OK, err
			})
		}}
	}})
}

// Whatever protocol the file says: Flume refuses half of its clients with that.
func TestThriftClientsOfBothProtocolsAreUnderstood(t *testing.T) {
	var out sourcetest.Out
	src, _ := kindtest.Running(t, builtIn.New, "thrift", &out)
	for i, compact := range []bool{true, false} {
		client := thriftrpc.NewClient(kindtest.Dial(t, src), compact)
		for range 2 {
			if status, err := thriftCall(client, "", strings.Repeat("ü", 100_000)); status != thriftrpc.OK || err != nil {
				t.Fatalf("compact %t: %v, %v", compact, status, err)
			}
		}
		client.Close()
		for _, r := range out.WaitRecords(t, 4*(i+1)) {
			if r.Body != "" && r.Body != strings.Repeat("ü", 100_000) || r.Headers["h"] != "v" {
				t.Errorf("compact %t: got %.20q with %v", compact, r.Body, r.Headers)
			}
		}
	}
}

// A call as the Java client writes it in the binary protocol, with one event.
func TestAThriftCallWithOneEvent(t *testing.T) {
	text := func(s string) string { return string(binary.BigEndian.AppendUint32(nil, uint32(len(s)))) + s }
	const void = "\x00"
	event := "\x0d\x00\x01\x0b\x0b\x00\x00\x00\x01" + text("host") + text("h1") + "\x0b\x00\x02" + text("hello") + void
	for _, c := range []struct{ name, call, want string }{
		{"one event", "\x80\x01\x00\x01" + text("append") + "\x00\x00\x00\x07\x0c\x00\x01" + event + void, "append"},
		{"no such call", "\x80\x01\x00\x01" + text("appendAll") + "\x00\x00\x00\x07" + void, `unknown method "appendAll"`},
		{"no list of events", "\x80\x01\x00\x01" + text("appendBatch") + "\x00\x00\x00\x07\x0f\x00\x01\x08\x00\x00\x00\x01\x00\x00\x00\x05" + void, "a list of events"},
		{"more events than there are", "\x80\x01\x00\x01" + text("appendBatch") + "\x00\x00\x00\x07\x0f\x00\x01\x0c\x7f\xff\xff\xff" + void, ""},
	} {
		var out sourcetest.Out
		src, env := kindtest.Running(t, builtIn.New, "thrift", &out)
		conn := kindtest.Dial(t, src)
		if _, err := io.WriteString(conn, text(c.call)); err != nil {
			t.Fatal(err)
		}
		answer := make([]byte, 4)
		if _, err := io.ReadFull(conn, answer); err != nil {
			t.Fatal(err)
		}
		answer = make([]byte, binary.BigEndian.Uint32(answer))
		if _, err := io.ReadFull(conn, answer); err != nil || !bytes.Contains(answer, []byte(c.want)) {
			t.Errorf("%s: answered %q, want %q in it: %v", c.name, answer, c.want, err)
		}
		conn.Close()
		if c.name != "one event" {
			if env.Counters.Malformed.Load() != 1 || len(out.Bodies()) != 0 {
				t.Errorf("%s: %d malformed, %d events", c.name, env.Counters.Malformed.Load(), len(out.Bodies()))
			}
			continue
		}
		if r := out.WaitRecords(t, 1)[0]; r.Body != "hello" || r.Headers["host"] != "h1" || !bytes.HasSuffix(answer, []byte("\x08\x00\x00\x00\x00\x00\x00\x00")) {
			t.Errorf("got %q with %v, answered %q", r.Body, r.Headers, answer)
		}
	}
}

func TestWhatIsNoThriftIsCutOff(t *testing.T) {
	var out sourcetest.Out
	src, _ := kindtest.Running(t, builtIn.New, "thrift", &out)
	conn := kindtest.Dial(t, src)
	io.WriteString(conn, "GET / HTTP/1.1\r\n\r\n")
	if b, err := io.ReadAll(conn); err == nil && len(b) > 0 {
		t.Errorf("answered %q", b)
	}
}

func TestThriftWithKerberosNeedsAPrincipal(t *testing.T) {
	_, err := builtIn.New(topologies.SettingsOf(kinds.Source, "thrift", kindtest.Settings("kerberos", "true")), sourcetest.Env(t))
	if err == nil || !strings.Contains(err.Error(), "agent-principal") {
		t.Error(err)
	}
}
