package harness

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
)

// Search stands in for Elasticsearch's bulk API. Each key's documents are {"number":N}, counted up
// from 0. One may come again, but none before its predecessor.
type Search struct {
	URL string

	mu      sync.Mutex
	indexes map[string]map[string]int64
	next    map[document]int64
	early   error
}

type document struct {
	Index string `json:"_index"`
	ID    string `json:"_id"`
}

// NewSearch listens on a free port of ip until the test ends.
func NewSearch(t *testing.T, ip string) *Search {
	s := &Search{indexes: map[string]map[string]int64{}, next: map[document]int64{}}
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", ip+":0")
	Must(t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(s.bulk), ReadHeaderTimeout: StillMax}}
	server.Start()
	t.Cleanup(func() { _ = server.Config.Close() })
	s.URL = server.URL
	return s
}

// Sink is the YAML of a sink that keeps index equal to the topic behind channel.
func (s *Search) Sink(channel, index string) string {
	return fmt.Sprintf("{type: elasticsearch, channel: %s, hostNames: %q, indexName: %s, indexNameBuilder: simple, serializer: body, documentId: key, tombstones: delete}",
		channel, s.URL, index)
}

// Stall has all requests wait until resume is called.
func (s *Search) Stall() (resume func()) {
	s.mu.Lock()
	return sync.OnceFunc(s.mu.Unlock)
}

func (s *Search) bulk(w http.ResponseWriter, r *http.Request) {
	var items []any
	for lines := json.NewDecoder(r.Body); lines.More(); {
		var action map[string]document
		if lines.Decode(&action) != nil {
			return // the sender is gone
		}
		for operation, d := range action {
			var source struct{ Number *int64 }
			if operation != "delete" && lines.Decode(&source) != nil {
				return
			}
			s.put(d, source.Number)
			items = append(items, map[string]any{operation: map[string]int{"status": http.StatusOK}})
		}
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"items": items, "version": map[string]string{"number": "8.17.0"}})
}

func (s *Search) put(d document, number *int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if number == nil {
		delete(s.indexes[d.Index], d.ID)
		return
	}
	if *number > s.next[d] && s.early == nil {
		s.early = fmt.Errorf("index %s got number %d of key %s before number %d", d.Index, *number, d.ID, s.next[d])
	}
	if s.indexes[d.Index] == nil {
		s.indexes[d.Index] = map[string]int64{}
	}
	s.indexes[d.Index][d.ID], s.next[d] = *number, max(s.next[d], *number+1)
}

// Index returns the number of each key, and an error if any document has come early.
func (s *Search) Index(name string) (map[string]int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.indexes[name]), s.early
}
