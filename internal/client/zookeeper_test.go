package client_test

import (
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/hbase/hbasetest"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
)

func TestParseEnsemble(t *testing.T) {
	for list, want := range map[string]string{
		"a": "a:2181", " a:1 , b ,": "a:1,b:2181", "[::1],[::1]:2": "[::1]:2181,[::1]:2",
		"": "", "a:x": "", "a:0": "", ":1": "", "a b": "", "a:2181/hbase": "",
	} {
		if got, err := zookeeper.ParseEnsemble(list, zookeeper.DefaultPort); got.String() != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", list, got, err, want)
		}
	}
}

func listen(t *testing.T) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

func TestOneLiveServerIsEnough(t *testing.T) {
	dead := listen(t)
	_ = dead.Close()
	servers := zookeeper.Ensemble{dead.Addr().String(), hbasetest.Start(t).ZooKeeper, dead.Addr().String()}
	for range 5 { // the order is random
		if data, err := servers.Get(t.Context(), "/hbase/meta-region-server", time.Minute); err != nil || len(data) == 0 {
			t.Fatalf("got %q, %v; want the znode", data, err)
		}
	}
	if _, err := servers.Get(t.Context(), "/none", time.Minute); !errors.Is(err, zookeeper.ErrNoNode) {
		t.Errorf("got %v, want ErrNoNode", err)
	}
}

func TestASilentServerTimesOut(t *testing.T) {
	_, err := zookeeper.Ensemble{listen(t).Addr().String()}.Get(t.Context(), "/x", 50*time.Millisecond)
	if err == nil || !strings.Contains(err.Error(), "no response within 50ms") {
		t.Errorf("got %v, want a timeout", err)
	}
}
