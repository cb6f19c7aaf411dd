package agent_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/channel/channeltest"
	"github.com/sluicehq/sluice/actors/internal/s3/s3test"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/topologies"
)

func TestStagedFilesThatCannotBeUploadedAreReportedAndHeld(t *testing.T) {
	tier.Long(t)
	server := s3test.Start(t)
	server.Use(t)
	server.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodPut {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
	withSink := func(name string) *topologies.Agent {
		a := defined(t, t.TempDir(), `a1.sources.r1.maxTotalEvents = 1
a1.sinks.k1.type = hdfs
a1.sinks.k1.hdfs.path = s3a://lake/logs
a1.sinks.k1.hdfs.rollInterval = 1`)
		a.Sinks[0].Name = name
		return a
	}
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	log := new(bytes.Buffer)
	n.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	g := start(t, n, withSink("k1"))
	defer func() { stop(g) }()
	held := func() bool {
		_, err := g.Held()
		return err != nil && strings.Contains(err.Error(), "sink k1 cannot upload its 1 staged files")
	}
	n.Until("the failing upload holds the agent", held)

	if err := g.Apply(t.Context(), withSink("k2")); err != nil {
		t.Fatal(err)
	}
	if !held() {
		t.Error("the file of the renamed sink does not hold the agent")
	}
	g.Remove(t.Context())
	if strings.Count(log.String(), `to upload them" agent=a1 sink=k1 files=1`) != 2 {
		t.Errorf("want a warning about k1 at the reload and at the removal:\n%s", log)
	}

	server.SetFault(nil)
	g = start(t, n, withSink("k1"))
	n.Until("the sink is back and uploads", func() bool {
		files, err := os.ReadDir(filepath.Join(n.Dir, "staging", "a1", "k1"))
		return err == nil && len(files) == 0
	})
	if _, err := g.Held(); err != nil {
		t.Error(err)
	}
}
