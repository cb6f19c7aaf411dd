package kindtest_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestNetcatUDP(t *testing.T) {
	sourcetest.Run(t, sourcetest.Subject{Kind: "netcatudp", New: builtIn.New, Unordered: true, Place: func(*testing.T) sourcetest.Place {
		return sourcetest.Place{Settings: kindtest.Settings(), Feed: kindtest.FeedUDP(sourcetest.Line)}
	}})
}

func TestNetcatUDPTakesAWholeDatagram(t *testing.T) {
	var out sourcetest.Out
	src, env := kindtest.Running(t, builtIn.New, "netcatudp", &out, "remoteAddressHeader", "from")
	conn, err := kindtest.Connect(t.Context(), "udp", src)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, datagram := range []string{"one\nrest\n", "\n", "two"} {
		fmt.Fprint(conn, datagram)
	}
	got := out.WaitRecords(t, 2)
	if !slices.Equal(out.Bodies(), []string{"one\nrest", "two"}) || got[1].Headers["from"] != "/"+conn.LocalAddr().String() {
		t.Errorf("got %q with %v", out.Bodies(), got[1].Headers)
	}
	if env.Counters.Truncated.Load() != 0 {
		t.Errorf("%d datagrams were cut", env.Counters.Truncated.Load())
	}
}

func TestWithFlumesDefectsNetcatUDPNamesTheSenderInTheHeaderNull(t *testing.T) {
	var out sourcetest.Out
	env := sourcetest.Env(t)
	env.Compat = true
	src := sourcetest.New(t, builtIn.New, "netcatudp", kindtest.Settings(), env)
	sourcetest.Start(t, src, &out)
	conn, err := kindtest.Connect(t.Context(), "udp", src)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "\none\nrest")
	if got, want := out.WaitRecords(t, 1)[0].Headers, "/"+conn.LocalAddr().String(); got["null"] != want {
		t.Errorf("got %v, want null=%s", got, want)
	}
	if got := out.Bodies(); got[0] != "one" || env.Counters.Truncated.Load() != 1 {
		t.Errorf("got %q, want only the first line, counted as truncated", got)
	}
}

func TestATrickleOfDatagramsOutlastsAFullChannel(t *testing.T) {
	tier.Medium(t)
	var out sourcetest.Out
	out.SetFull(true)
	src, env := kindtest.Running(t, builtIn.New, "netcatudp", &out)
	conn, err := kindtest.Connect(t.Context(), "udp", src)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	const sent = 25
	pace := time.Tick(10 * time.Millisecond) // each would be a batch of its own
	for i := range sent {
		<-pace
		if _, err := fmt.Fprint(conn, sourcetest.Line(i)); err != nil {
			t.Fatal(err)
		}
	}
	out.SetFull(false)
	if lost := env.Counters.Lost.Load(); lost > 0 {
		t.Fatalf("lost %d of %d datagrams", lost, sent)
	}
	out.WaitRecords(t, sent)
}
