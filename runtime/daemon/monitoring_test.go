package daemon_test

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
)

const monitored = "a.channels = c\na.sinks = k\na.channels.c.type = memory\na.channels.c.capacity = 123\na.sinks.k.type = null\na.sinks.k.channel = c\n"

func TestGangliaGetsFlumesMetrics(t *testing.T) {
	for isGanglia3, want := range map[string]string{
		"false": "\x00\x00\x00\x1fflume.CHANNEL.c.ChannelCapacity\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x02%s\x00\x00" + "\x00\x00\x00\x03123\x00",
		"true":  "\x00\x00\x00\x03123\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x03\x00\x00\x00\x3c\x00\x00\x00\x00",
	} {
		gmond, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = gmond.Close() })
		var said bytes.Buffer
		o := options(t)
		o.Definitions, o.Ephemeral, o.Progress = []deploy.Definition{inline("a.conf", monitored)}, true, &said
		o.Properties = map[string]string{
			"flume.monitoring.type": "GANGLIA", "flume.monitoring.hosts": "no-port," + gmond.LocalAddr().String(), "flume.monitoring.isGanglia3": isGanglia3,
		}
		start(t, o)
		if !strings.Contains(said.String(), `"no-port" is not HOST:PORT`) {
			t.Errorf("no warning about the first host: %s", &said)
		}
		_ = gmond.SetDeadline(time.Now().Add(patience))
		for packet, n := make([]byte, 1500), 0; !bytes.HasSuffix(packet[:n], []byte(want)); {
			if n, _, err = gmond.ReadFrom(packet); err != nil {
				t.Fatalf("isGanglia3=%s: no packet with the channel's capacity: %v", isGanglia3, err)
			}
		}
	}
}

func TestUserHomeMovesTheDefaultPositionFile(t *testing.T) {
	def := inline("a.conf", monitored+"a.sources = r\na.sources.r.type = TAILDIR\na.sources.r.channels = c\na.sources.r.filegroups = f\n"+
		"a.sources.r.filegroups.f = "+filepath.Join(os.TempDir(), "x.log"))
	def.Properties = map[string]string{"user.home": "/srv/flume"}
	topology, faults := daemon.Load(def, daemon.LoadOptions{})
	if got := topology.Agents[0].Sources[0].Settings.String("positionFile"); got != "/srv/flume/.flume/taildir_position.json" {
		t.Errorf("got %s, %v", got, faults)
	}
}
