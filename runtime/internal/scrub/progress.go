package scrub

import (
	"encoding/json"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func (s *Scrubber) progressKey() []byte { return persistence.NodeKey(s.o.Source.Name()) }

// progress is what survives a restart; persistence/FORMAT.md describes it.
type progress struct {
	Started   time.Time `json:"started,omitzero"`
	Completed time.Time `json:"completed,omitzero"`
	// Log and Offset are where the pass goes on; Log is empty between passes.
	Log     string        `json:"log,omitempty"`
	Offset  record.Offset `json:"offset,omitempty"`
	Damaged []Damage      `json:"damaged,omitempty"`
}

// Damage is a range of offsets that could not be read.
type Damage struct {
	Log   string        `json:"log"`
	First record.Offset `json:"first"`
	Next  record.Offset `json:"next"`
}

func (s *Scrubber) load() {
	v, ok, err := s.o.Store.Get(s.progressKey())
	if ok {
		err = json.Unmarshal(v, &s.progress)
	}
	if err != nil {
		s.progress = progress{}
		s.o.Log.Warn("cannot read the scrub's progress; it starts from the beginning", "err", err)
	}
}

func (s *Scrubber) save() {
	s.saved = time.Now()
	if len(s.o.Store.Logs()) == 0 {
		return // an empty store is left alone
	}
	v, err := json.Marshal(s.progress)
	if err == nil {
		err = s.o.Store.Do(&persistence.Write{Sets: []persistence.KV{{Key: s.progressKey(), Value: v}}})
	}
	if err != nil {
		s.o.Log.Warn("cannot store the scrub's progress; after a restart it repeats some work", "err", err)
	}
}
