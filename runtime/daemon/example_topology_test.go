package daemon_test

import (
	"testing"

	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/sluicetest"
)

func TestATopologyWithCustomKinds(t *testing.T) {
	events := make(chan string)
	cluster := sluicetest.Start(t, sluicetest.Configure(func(o *daemon.Options) {
		o.Kinds = append(o.Kinds, wordsKind, upperKind, chanKind(events))
	}))
	topology := deploy.Definition{Files: []deploy.File{{Name: "flume.conf", Text: flumeConf}}}
	_, faults, err := cluster.Daemon(1).Deployments().Deploy(t.Context(), topology, deploy.FromAPI)
	if err != nil {
		t.Fatal(err, faults)
	}
	if got := <-events; got != "got:HELLO" {
		t.Errorf("got %q, want got:HELLO", got)
	}
}
