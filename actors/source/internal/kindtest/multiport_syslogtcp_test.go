package kindtest_test

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestMultiportSyslogTCP(t *testing.T) {
	sourcetest.Run(t, sourcetest.Subject{Kind: "multiport_syslogtcp", New: builtIn.New, Place: func(*testing.T) sourcetest.Place {
		return sourcetest.Place{Settings: kindtest.Settings("ports", "0 0"), Feed: feedTCP(func(i int) string { return kindtest.Message(i) + "\n" })}
	}})
}

func TestEachPortHasItsCharacterSet(t *testing.T) {
	var ports []string
	for range 2 {
		port, err := freeport.Port()
		if err != nil {
			t.Fatal(err)
		}
		ports = append(ports, strconv.Itoa(port))
	}
	var out sourcetest.Out
	src, _ := kindtest.Running(t, builtIn.New, "multiport_syslogtcp", &out, "ports", strings.Join(ports, " "), "portHeader", "port", "charset.port."+ports[1], "ISO-8859-1")
	if _, err := kindtest.AddrOf(t.Context(), src); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{ports[0]: "\xc3\xbc", ports[1]: "\xfc"}
	for i, port := range ports {
		conn, err := net.Dial("tcp", "127.0.0.1:"+port)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "<13>Nov 22 12:00:00 web01 %s\n", want[port])
		conn.Close()
		for _, r := range out.WaitRecords(t, i+1) {
			if r.Body != "ü" || want[r.Headers["port"]] == "" || r.Headers["host"] != "web01" {
				t.Errorf("got %q with %v", r.Body, r.Headers)
			}
		}
	}
}

func TestBodiesStayInTheirCharacterSetWithFlumesDefects(t *testing.T) {
	env := sourcetest.Env(t)
	env.Compat = true
	src := sourcetest.New(t, builtIn.New, "multiport_syslogtcp", kindtest.Settings("ports", "0", "charset.default", "ISO-8859-1"), env)
	var out sourcetest.Out
	sourcetest.Start(t, src, &out)
	fmt.Fprintln(kindtest.Dial(t, src), "<13>Nov 22 12:00:00 web01 \xfc")
	if got := out.WaitRecords(t, 1)[0].Body; got != "\xfc" {
		t.Errorf("got %q", got)
	}
}

// Somebody else has the first port, until he leaves it.
func TestAPortThatIsTakenHoldsUpNoOther(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	_, port, _ := net.SplitHostPort(taken.Addr().String())
	var out sourcetest.Out
	src, env := kindtest.Running(t, builtIn.New, "multiport_syslogtcp", &out, "ports", port+" 0")
	fmt.Fprintln(kindtest.Dial(t, src), "<13>Nov 22 12:00:00 web01 one")
	out.WaitRecords(t, 1)

	alone := sourcetest.New(t, builtIn.New, "multiport_syslogtcp", kindtest.Settings("ports", port), env)
	if err := sourcetest.Start(t, alone, &out).Wait(); err == nil || !strings.Contains(err.Error(), port) {
		t.Errorf("a source with no port but this ended with %v, want an error that names it", err)
	}

	taken.Close()
	for end := time.Now().Add(20 * time.Second); out.Len() < 2; {
		if time.Now().After(end) {
			t.Fatal("nothing came by the port that is free again")
		}
		conn, err := net.Dial("tcp", taken.Addr().String())
		if err != nil {
			<-time.After(time.Millisecond)
			continue
		}
		// Who answers may be another process that was faster: then the line is sent again.
		fmt.Fprintln(conn, "<13>Nov 22 12:00:00 web01 two")
		conn.(*net.TCPConn).CloseWrite()
		conn.SetReadDeadline(time.Now().Add(time.Second))
		io.Copy(io.Discard, conn)
		conn.Close()
	}
}

func TestPortsThatCannotBeListenedOnAreNamed(t *testing.T) {
	for ports, want := range map[string]string{"": "ports", "5140 5140": "5140", "x": `"x"`, "70000": "70000"} {
		_, err := builtIn.New(topologies.SettingsOf(kinds.Source, "multiport_syslogtcp", kindtest.Settings("ports", ports)), sourcetest.Env(t))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", ports, err)
		}
	}
}
