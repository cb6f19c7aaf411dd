package deploy_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/deploy"
)

// server answers each Read with the next of its texts; "down" is an error.
type server struct {
	texts    chan string
	changed  chan func()
	deployed []string
}

func (s *server) Read(ctx context.Context) ([]deploy.File, error) {
	select {
	case text := <-s.texts:
		if text == "down" {
			return nil, errors.New(text)
		}
		return definition("shop", text).Files, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *server) Watch(_ context.Context, changed func()) { s.changed <- changed }
func (s *server) Deployed(files []deploy.File)            { s.deployed = append(s.deployed, files[0].Text) }

func TestARemoteDefinitionIsFollowed(t *testing.T) {
	s := &server{texts: make(chan string), changed: make(chan func(), 1)}
	d := deploy.NewDeployments(healthy(), load, "", quiet)
	def := definition("shop", "agent a1")
	def.Remote, def.Paths = s, []string{"http://config/shop.conf"}
	if _, _, err := d.Deploy(t.Context(), def, deploy.FromFiles); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { d.Watch(ctx, time.Hour); close(ended) }()
	changed := <-s.changed
	// Each text is taken only after the one before it was dealt with.
	for _, text := range []string{"agent a1", "down", "agent a2", "nothing to run", "down", "nothing to run"} {
		changed()
		s.texts <- text
	}
	stop()
	<-ended
	if got := d.List()[0]; got.Agents[0] != "a2" || !strings.Contains(got.ReloadError, "no runnable agent") {
		t.Errorf("got %+v, want a2 running and its successor rejected", got)
	}
	go func() { s.texts <- "agent a3" }()
	d.ReloadAll(t.Context())
	if got := strings.Join(s.deployed, ", "); got != "agent a1, agent a2, agent a3" {
		t.Errorf("deployed: %s", got)
	}
}
