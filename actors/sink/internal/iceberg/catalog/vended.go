package catalog

import (
	"context"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
)

// grant is what a catalog says about reaching a table's files. It does not change.
type grant struct {
	Config      map[string]string `json:"config"`
	Credentials []struct {
		Prefix string            `json:"prefix"`
		Config map[string]string `json:"config"`
	} `json:"storage-credentials"`
}

// at returns the properties for a location: the catalog's, then the table's, then those of the longest prefix.
func (g grant) at(location string, catalogs map[string]string) map[string]string {
	var best map[string]string
	longest := -1
	for _, c := range g.Credentials {
		if len(c.Prefix) > longest && (strings.HasPrefix(location, c.Prefix) || storage.Within(location, c.Prefix)) {
			best, longest = c.Config, len(c.Prefix)
		}
	}
	properties := copyOf(catalogs)
	maps.Copy(properties, g.Config)
	maps.Copy(properties, best)
	return properties
}

// due returns when half of the keys' time is over, or the zero time if there are none.
func (g grant) due(now time.Time) (due time.Time) {
	const minWait = 5 * time.Second // for a catalog whose clock is behind
	consider := func(config map[string]string) {
		if config["s3.access-key-id"] == "" {
			return
		}
		wait := unknownLifetime
		if ms, err := strconv.ParseInt(config["s3.session-token-expires-at-ms"], 10, 64); err == nil {
			wait = max(time.UnixMilli(ms).Sub(now)/2, minWait)
		}
		if due.IsZero() || now.Add(wait).Before(due) {
			due = now.Add(wait)
		}
	}
	consider(g.Config)
	for _, c := range g.Credentials {
		consider(c.Config)
	}
	return due
}

// access holds the newest grant of one table, which all versions of the table use.
type access struct {
	reload func(context.Context) // calls set if it succeeds

	mu    sync.Mutex
	grant grant
	due   time.Time // zero: never
}

func (a *access) set(g grant, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.grant, a.due = g, g.due(now)
}

// get first renews keys that are due, since the answer to a commit has none and a table may be idle for hours.
func (a *access) get(ctx context.Context, now time.Time) grant {
	a.mu.Lock()
	g, due := a.grant, a.due
	a.mu.Unlock()
	if due.IsZero() || now.Before(due) {
		return g
	}
	a.reload(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.due.Equal(due) { // the catalog is down, and the old keys may still work
		a.due = time.Now().Add(unknownLifetime)
	}
	return a.grant
}
