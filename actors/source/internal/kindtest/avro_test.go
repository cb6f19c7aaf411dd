package kindtest_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/flumerpc/avrorpc"
	"github.com/sluicehq/sluice/internal/flumerpc/calls"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// events are the arguments of a call with these bodies, each with the header h=v.
func events(bodies ...string) func([]byte) []byte {
	return func(dst []byte) []byte {
		dst = binary.AppendVarint(dst, int64(len(bodies)))
		for _, b := range bodies {
			dst = append(dst, 2, 2, 'h', 2, 'v', 0)
			dst = append(binary.AppendVarint(dst, int64(len(b))), b...)
		}
		return append(dst, 0)
	}
}

// feedCalls sends lines with calls of 25, each until it is taken.
func feedCalls(first, n int, call func(bodies []string) (taken bool, err error)) error {
	for i := first; i < first+n; i += 25 {
		var bodies []string
		for k := i; k < min(i+25, first+n); k++ {
			bodies = append(bodies, sourcetest.Line(k))
		}
		for taken := false; !taken; {
			var err error
			if taken, err = call(bodies); err != nil {
				return err
			}
		}
	}
	return nil
}

func TestAvro(t *testing.T) {
	sourcetest.Run(t, sourcetest.Subject{Kind: "avro", New: builtIn.New, Place: func(*testing.T) sourcetest.Place {
		return sourcetest.Place{Settings: kindtest.Settings(), Feed: func(ctx context.Context, src api.Source, first, n int) error {
			conn, err := kindtest.Connect(ctx, "tcp", src)
			if err != nil {
				return err
			}
			client := avrorpc.NewClient(conn)
			defer client.Close()
			defer context.AfterFunc(ctx, func() { client.Close() })()
			return feedCalls(first, n, func(bodies []string) (bool, error) {
				status, err := client.Do(calls.AppendBatch, events(bodies...), time.Now().Add(20*time.Second))
				return status == avrorpc.OK, err
			})
		}}
	}})
}

// Flume compresses within TLS up to 1.9, and the other way round since.
func TestAvroClientsOfEveryVersionCompressAndSpeakTLS(t *testing.T) {
	secure := func(c net.Conn) net.Conn { return tls.Client(c, &tls.Config{InsecureSkipVerify: true}) }
	small := func(c net.Conn) net.Conn {
		d, err := avrorpc.Deflate(c, 6)
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	none := func(c net.Conn) net.Conn { return c }
	pem := kindtest.PEMFile(t)
	for _, c := range []struct {
		name         string
		outer, inner func(net.Conn) net.Conn
		kv           []string
	}{
		{"plain", none, none, nil},
		{"deflate", small, none, []string{"compression-type", "deflate"}},
		{"TLS", secure, none, []string{"ssl", "true", "keystore", pem}},
		{"1.9", secure, small, []string{"ssl", "true", "keystore", pem, "compression-type", "deflate"}},
		{"1.11", small, secure, []string{"ssl", "true", "keystore", pem, "compression-type", "deflate"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var out sourcetest.Out
			src, _ := kindtest.Running(t, builtIn.New, "avro", &out, c.kv...)
			client := avrorpc.NewClient(c.inner(c.outer(kindtest.Dial(t, src))))
			defer client.Close()
			for i := range 3 {
				if status, err := client.Do(calls.AppendBatch, events(fmt.Sprint(i), strings.Repeat("x", 100_000)), time.Now().Add(20*time.Second)); status != avrorpc.OK || err != nil {
					t.Fatalf("%v, %v", status, err)
				}
			}
			out.WaitRecords(t, 6)
		})
	}
}

func TestWhatIsNoCallOfFlumeIsRefused(t *testing.T) {
	for _, c := range []struct {
		name string
		args func([]byte) []byte
		want string
	}{
		{"appendAll", events("x"), `unknown method "appendAll"`},
		{"appendBatch", func(b []byte) []byte { return append(b, 2, 99) }, "not an Avro-encoded Flume event"},
		{"append", func(b []byte) []byte { return append(b, 0, 2, 'x', 1) }, "after the events"},
	} {
		var out sourcetest.Out
		src, env := kindtest.Running(t, builtIn.New, "avro", &out)
		client := avrorpc.NewClient(kindtest.Dial(t, src))
		if _, err := client.Do(c.name, c.args, time.Now().Add(20*time.Second)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
		client.Close()
		if env.Counters.Malformed.Load() != 1 || len(out.Bodies()) != 0 {
			t.Errorf("%s: %d malformed, %d events", c.name, env.Counters.Malformed.Load(), len(out.Bodies()))
		}
	}
}

func TestRulesSayWhoMayConnect(t *testing.T) {
	for rules, allowed := range map[string]bool{
		"allow:ip:127.*,deny:ip:*":       true,
		"deny:ip:127.0.0.*":              false,
		"deny:ip:10.*":                   true,
		"allow:name:localhost,deny:ip:*": true,
		"deny:name:local*":               false,
	} {
		var out sourcetest.Out
		src, _ := kindtest.Running(t, builtIn.New, "avro", &out, "ipFilter", "true", "ipFilterRules", rules)
		client := avrorpc.NewClient(kindtest.Dial(t, src))
		if _, err := client.Do(calls.AppendBatch, events("x"), time.Now().Add(20*time.Second)); (err == nil) != allowed {
			t.Errorf("%s: %v", rules, err)
		}
		client.Close()
	}
	for _, rules := range []string{"", "allow:127.0.0.1", "permit:ip:*", "allow:ip:[", "allow:host:*"} {
		_, err := builtIn.New(topologies.SettingsOf(kinds.Source, "avro", kindtest.Settings("ipFilter", "true", "ipFilterRules", rules)), sourcetest.Env(t))
		if err == nil || !strings.Contains(err.Error(), "ipFilterRules") {
			t.Errorf("%q: %v", rules, err)
		}
	}
}
