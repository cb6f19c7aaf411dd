package http

import (
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/fixture"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// answering answers whatever an http sink posts, without a network.
type answering int

func (status answering) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: int(status), Body: http.NoBody}, nil
}

func TestAServerThatIsToRestGetsTheNextEventLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		settings := topologies.SettingsOf(kinds.Sink, "http", map[string]string{"endpoint": "http://service/", "backoff.2XX": "true"})
		s, err := New(settings, api.Env{Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters)})
		if err != nil {
			t.Fatal(err)
		}
		s.(*httpSink).http.Transport = answering(http.StatusOK)
		began := time.Now()
		for range 8 {
			if err := s.Deliver(t.Context(), &api.Batch{Views: []record.View{fixture.OneRecord(t).View()}, First: -1}); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took != (1+2+3+4+5+5+5)*time.Second {
			t.Errorf("8 events took %v", took)
		}
	})
}
