package client_test

import (
	"context"
	"testing"

	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/internal/client/zookeeper/zktest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestParseAddress(t *testing.T) {
	for connect, want := range map[string]string{
		"a": "a:2181", "a:1,b/kafka/": "a:1,b:2181/kafka", "a:1/": "a:1", "a:1/x/y ": "a:1/x/y", "/kafka": "", "a:1/k,b:1/k": "",
	} {
		if got, err := zookeeper.ParseAddress(connect); got.String() != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", connect, got, err, want)
		}
	}
}

func TestAWatchOutlivesItsSession(t *testing.T) {
	tier.Medium(t)
	server := zktest.Start(t)
	address := zookeeper.Address{Servers: []string{server.Addr}, Root: "/site"}
	ctx, cancel := context.WithCancel(t.Context())
	changed, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		address.Watch(ctx, "/a", func() { changed <- struct{}{} })
	}()
	<-changed // connected
	for _, data := range []string{"created", "changed", "missed"} {
		if data == "missed" {
			server.Disconnect()
		}
		server.Set("/site/a", data)
		<-changed
		if err := address.Read(ctx, "a", func(s zookeeper.Session) error {
			got, _, err := s.Get("/a")
			if string(got) != data {
				t.Errorf("got %q, want %q", got, data)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	cancel()
	for {
		select {
		case <-changed: // the last Set may have come after the new watch
		case <-done:
			return
		}
	}
}
