package kindtest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

func TestSyslogUDP(t *testing.T) {
	sourcetest.Run(t, sourcetest.Subject{Kind: "syslogudp", New: builtIn.New, Unordered: true, Place: func(*testing.T) sourcetest.Place {
		return sourcetest.Place{Settings: kindtest.Settings(), Feed: kindtest.FeedUDP(kindtest.Message)}
	}})
}

func TestSyslogUDPKeepsEveryLineOfADatagram(t *testing.T) {
	var out sourcetest.Out
	src, env := kindtest.Running(t, builtIn.New, "syslogudp", &out, "clientIPHeader", "ip")
	conn, err := kindtest.Connect(t.Context(), "udp", src)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	big := "<13>" + strings.Repeat("x", 60000)
	several := kindtest.Message(3) + "\n<no priority>\n" + kindtest.Message(4) + "\x00" + kindtest.Message(5) + "\r\n"
	for _, datagram := range []string{kindtest.Message(1) + "\nsecond line\n\x00", "\n" + kindtest.Message(2), "\n", "bad", big, several} {
		fmt.Fprint(conn, datagram)
	}
	got := out.WaitRecords(t, 7)
	if want := []string{"record 000001\nsecond line", "record 000002", "bad", big, "record 000003\n<no priority>", "record 000004", "record 000005"}; !slices.Equal(out.Bodies(), want) {
		t.Errorf("got %.200q", out.Bodies())
	}
	if got[6].Headers["ip"] != "127.0.0.1" || got[2].Headers["flume.syslog.status"] != "Invalid" {
		t.Errorf("got %v and %v", got[6].Headers, got[2].Headers)
	}
	if env.Counters.Truncated.Load() != 0 || env.Counters.Malformed.Load() != 1 {
		t.Errorf("truncated %d, malformed %d", env.Counters.Truncated.Load(), env.Counters.Malformed.Load())
	}
}
