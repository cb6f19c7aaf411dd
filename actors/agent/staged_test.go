package agent_test

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies"
)

func stagingAgent(t *testing.T, sink, bucket string) *topologies.Agent {
	a := defined(t, t.TempDir(), `a1.sources.r1.maxTotalEvents = 30
a1.sinks.k1.type = hdfs
a1.sinks.k1.hdfs.path = s3a://`+bucket+`/logs
a1.sinks.k1.hdfs.rollCount = 0
a1.sinks.k1.hdfs.rollSize = 0
a1.sinks.k1.hdfs.rollInterval = 0`)
	a.Sinks[0].Name = sink
	return a
}

func refusingPuts(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if r.Method == http.MethodPut {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	next.ServeHTTP(w, r)
}

func TestStagedEventsAreHeldUntilTheirObjectExists(t *testing.T) {
	tier.Slow(t)
	server := s3test.Start(t)
	server.Use(t)
	server.SetFault(refusingPuts)
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	g := start(t, n, stagingAgent(t, "k1", "lake"))
	defer func() { stop(g) }()
	shows := func(what string, held, delivered int64, reason string) {
		t.Helper()
		n.Until(what, func() bool {
			s := g.Report.Status()
			all, err := g.Report.Held()
			return err == nil && all == held && s.Ledger.Held == held && s.Ledger.Delivered == delivered && s.Ledger.Unaccounted == 0 &&
				s.Sinks[0].Counts.EventDrainSuccess == delivered && strings.Contains(s.Sinks[0].Reason+s.Channels[len(s.Channels)-1].Reason, reason)
		})
	}
	apply := func(sink, bucket string) {
		t.Helper()
		if err := g.Apply(t.Context(), stagingAgent(t, sink, bucket)); err != nil {
			t.Fatal(err)
		}
	}
	shows("the open file is held", 30, 0, "holds 30 events")
	apply("k2", "lake")
	shows("a renamed sink's file is held", 30, 0, "until there is an hdfs sink k1 again")

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if g.Stop(ctx); g.Report.LeftBehind() == nil || !strings.Contains(g.Report.LeftBehind().Error(), "30 events of sink a1.k1 are not in S3") {
		t.Errorf("the stop reports %v", g.Report.LeftBehind())
	}
	local := defined(t, t.TempDir(), "a1.sources.r1.maxTotalEvents = 0\na1.sinks.k1.type = hdfs\na1.sinks.k1.hdfs.path = file://"+t.TempDir())
	local.Sources = nil
	g = start(t, n, local)
	shows("the file of an earlier path is held", 30, 0, "earlier hdfs.path")
	server.SetFault(nil)
	shows("it is delivered", 0, 30, "")
}

func TestAnAgentThatEndsUploadsItsOpenFile(t *testing.T) {
	tier.Slow(t)
	for name, end := range map[string]func(*agent.Agent){"stop": stop, "removal of the node": (*agent.Agent).UploadNow} {
		t.Run(name, func(t *testing.T) {
			server := s3test.Start(t)
			server.Use(t)
			var puts atomic.Int64
			server.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				if r.Method == http.MethodPut && puts.Add(1) == 1 { // only a drain waits for a retry
					refusingPuts(w, r, next)
					return
				}
				next.ServeHTTP(w, r)
			})
			n := channeltest.Open(t, t.TempDir())
			defer n.Close()
			g := start(t, n, stagingAgent(t, "k1", "lake"))
			n.Until("all is staged", func() bool { return g.Report.Status().Channels[0].Ledger.Delivered == 30 })
			n.Until("the object exists", func() bool {
				end(g) // a removal asks again and again
				return name == "stop" || len(server.Objects("logs/")) == 1
			})
			if name != "stop" {
				stop(g)
			}
			if err := g.Report.LeftBehind(); err != nil || len(server.Objects("logs/")) != 1 {
				t.Errorf("the stop reports %v, with %d objects", err, len(server.Objects("logs/")))
			}
		})
	}
}

func TestEventsOfADamagedStagingFileAreLostAndNotDelivered(t *testing.T) {
	tier.Slow(t)
	truncate := func(path string) error { return os.Truncate(path, 10) }
	for name, c := range map[string]struct {
		damage          func(string) error
		stopped, outage bool
	}{
		"deleted":                 {damage: os.Remove},
		"truncated":               {damage: truncate},
		"deleted in an outage":    {damage: os.Remove, outage: true},
		"deleted while stopped":   {damage: os.Remove, stopped: true},
		"truncated while stopped": {damage: truncate, stopped: true},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "deleted" {
				tier.Long(t)
			}
			server := s3test.Start(t)
			server.Use(t)
			dir := t.TempDir()
			n := channeltest.Open(t, dir)
			defer n.Close()
			a := stagingAgent(t, "k1", "lake")
			g := start(t, n, a)
			end := sync.OnceFunc(func() { stop(g) })
			defer end()
			n.Until("all is staged", func() bool {
				s := g.Report.Status()
				return s.Channels[0].Ledger.Delivered == 30 && s.Sinks[0].Ledger.Held == 30
			})
			if c.stopped || c.outage {
				server.SetFault(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { w.WriteHeader(http.StatusBadRequest) })
			}
			if c.stopped {
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				g.Stop(ctx)
				server.SetFault(nil)
			}
			files, _ := filepath.Glob(filepath.Join(dir, "staging", "a1", "k1", "*"))
			if len(files) != 1 || c.damage(files[0]) != nil {
				t.Fatalf("cannot damage %q", files)
			}
			if c.stopped {
				a.Sources = nil
				g = start(t, n, a)
			} else if l := g.Report.Status().Ledger; l.Delivered != 0 {
				t.Errorf("before the file is closed, the ledger is %+v", l)
			}
			n.Until("the loss shows", func() bool {
				g.UploadNow()
				s := g.Report.Status()
				return s.Ledger.Unaccounted == 30 && s.Ledger.Delivered == 0 && s.Ledger.Held == 0 && strings.Contains(s.Sinks[0].Reason, "30 events count as lost")
			})
			server.SetFault(nil)
			if end(); g.Report.LeftBehind() == nil || !strings.Contains(g.Report.LeftBehind().Error(), "sink a1.k1: 30 events count as lost") {
				t.Errorf("the stop reports %v", g.Report.LeftBehind())
			}
		})
	}
}
