//go:build long

package edge

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

type emptyStore struct{}

func (emptyStore) Get([]byte) ([]byte, bool, error) { return nil, false, nil }
func (emptyStore) Do(*persistence.Write) error      { return nil }

type panickingHost struct{ Host }

func (panickingHost) Report() fleet.Report { panic("planted") }

func TestALinkIsDownAfterAPanicAndConnectsInItsNextRun(t *testing.T) {
	_, address, token := startNode(t)
	tokenFile := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(tokenFile, []byte(token), 0o600))
	l := NewLink(Config{Addresses: []string{address}, TokenFile: tokenFile, Name: "web"}, "1", slog.New(slog.DiscardHandler))
	must(t, l.Open(emptyStore{}))
	for range 2 {
		err := task.Try(func() error {
			l.Run(t.Context(), panickingHost{}, func() bool { return true })
			return nil
		})
		says(t, err, "planted") // only a connected link asks for a report
		says(t, l.Failure(), "not connected to the cluster")
	}
}

func TestAHostThatIsRefusedForItsReleaseIsNamedAndKeepsItsPlace(t *testing.T) {
	node, address, token := startNode(t)
	tokenFile := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(tokenFile, []byte(token), 0o600))
	l := NewLink(Config{Addresses: []string{address}, TokenFile: tokenFile, Name: "web"}, "1", slog.New(slog.DiscardHandler))
	must(t, l.Open(emptyStore{}))
	c, err := l.connectAny(t.Context(), panickingHost{})
	must(t, err)
	must(t, c.call(t.Context(), fleet.OpReport, fleet.Report{}, nil, new(fleet.Orders)))
	if hosts := node.View(t.Context(), fleet.Query{}).Hosts; len(hosts) != 1 || hosts[0].Release != release.Current {
		t.Errorf("the node lists %+v, want one host of release %d", hosts, release.Current)
	}
	c.close()
	joined := l.identity

	l.release = release.Current + 2
	_, err = l.connectAny(t.Context(), panickingHost{})
	says(t, err, "the cluster (sluice 2) cannot serve the host (sluice 1)")
	for poll := time.Tick(10 * time.Millisecond); len(node.Warnings()) == 0; { // until the node has seen the first connection end
		<-poll
	}
	says(t, node.Warnings(), "hosts are refused: web")
	if l.identity != joined || !node.Has("web") {
		t.Errorf("after the refusal the host has %+v, and the node has the host: %t; want both as before", l.identity, node.Has("web"))
	}

	l.release = release.Current
	c, err = l.connectAny(t.Context(), panickingHost{})
	must(t, err)
	c.close()
}
