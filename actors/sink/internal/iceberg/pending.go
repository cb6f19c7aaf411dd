package iceberg

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/upsert"
)

// pendingPrefix and a table's name are a key in the sink's state.
const pendingPrefix = "commit/"

// pendingVersion rises if a release must not finish the commits of a later one.
const pendingVersion = 1

// truncatingVersion is that of a commit with the truncation of a source table.
const truncatingVersion = 2

// pending is a commit whose offsets count, and which its table may yet lack. Its files are durable,
// so any node can finish it. A table has at most one. persistence/FORMAT.md describes it.
type pending struct {
	Version int    `json:"v"`
	Table   string `json:"table"`
	UUID    string `json:"uuid"`
	Place   string `json:"place"` // see settings.place
	// ID is that of its snapshot, and After that of the table's lastCommit when the files were written.
	ID       int64             `json:"id"`
	After    int64             `json:"after"`
	Staged   []snapshot.Staged `json:"manifests,omitempty"`
	Upsert   *upsert.Prepared  `json:"upsert,omitempty"`
	Records  int64             `json:"records"`
	OldestMs int64             `json:"oldest"`

	backlog int  // its number; 0 if an earlier run wrote it
	fresh   bool // its files were written just now
	// widened is the table's rows.WidenedProperty as of its files; "" if an earlier run wrote them.
	widened string
}

func (p *pending) key() string { return pendingPrefix + p.Table }

func (p *pending) encode() []byte {
	text, _ := json.Marshal(p) // it always encodes
	return text
}

func readPending(state api.State) (all []*pending, _ error) {
	for key, value := range state {
		if !strings.HasPrefix(key, pendingPrefix) {
			continue
		}
		p := new(pending)
		switch err := json.Unmarshal(value, p); {
		case err != nil:
			return nil, fmt.Errorf("read the sink's state %q: %w", key, err)
		case p.Version != pendingVersion && p.Version != truncatingVersion:
			return nil, fmt.Errorf("the sink's state %q has version %d; run the release of sluice that wrote it", key, p.Version)
		case p.key() != key || !isTableName(p.Table):
			return nil, fmt.Errorf("the sink's state %q names no valid table", key)
		}
		all = append(all, p)
	}
	return all, nil
}

// step is what a pending commit needs next.
type step int

const (
	stepCommit step = iota
	stepDone
	// stepConfirm says that the channel has committed since. That may have been its next owner, who has
	// then finished this commit first, so only the owner may go on.
	stepConfirm
	// stepFind says that no table has its name, or another has. It may have been renamed.
	stepFind
	// stepElsewhere says the same after the settings have changed, so the table may well exist.
	stepElsewhere
	// stepDropped says that the table is known to be gone, and its records with it.
	stepDropped
)

// step takes nil for a table that does not exist.
func (p *pending) step(t *catalog.Table, w writer, place string) step {
	if t == nil || t.UUID != p.UUID {
		switch {
		case t != nil && t.Properties[replacesProperty] == p.UUID:
			return stepDropped
		case place != p.Place:
			return stepElsewhere
		}
		return stepFind
	}
	switch last := w.lastCommit(t); {
	case last.id == p.ID, t.Snapshot(p.ID) != nil:
		return stepDone
	case last.id != p.After:
		return stepConfirm
	}
	return stepCommit
}
