//go:build long

package edge

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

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
	address, token := startNode(t)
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
