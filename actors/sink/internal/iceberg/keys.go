package iceberg

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/persistence/record"
)

// keysOfPrefix and a topic are a key in the sink's state, with topicKeys as JSON. They are not in
// the table, since they must outlast it.
const keysOfPrefix = "keys-of/"

// topicKeys are the primary keys of a topic with Debezium's upserts.
type topicKeys struct {
	rows.Keys
	// UUID is that of the table whose rows have these keys.
	UUID string `json:"uuid"`
	// Stopped says how a primary key has changed. That table then takes no more records.
	Stopped string `json:"stopped,omitempty"`
}

// primaryKeys has the topicKeys of a sink. Only Deliver uses it.
type primaryKeys struct {
	options rows.Options
	// recent is checkpoint.Channel.Recent, or nil.
	recent  func(context.Context, func(*record.Slab, int)) (bool, error)
	byTopic map[string]*topicKeys
	// earlier has the keys of the last records that were committed before this run; nil until one is needed.
	earlier map[string]*rows.Keys
}

// of returns the keys of a topic whose intake has followed its table.
func (p *primaryKeys) of(ctx context.Context, state api.State, in *intake, topic []byte) (*topicKeys, error) {
	k := p.byTopic[string(topic)]
	if k == nil {
		var err error
		if k, err = p.load(ctx, state, in, string(topic)); err != nil {
			return nil, err
		}
		if p.byTopic == nil {
			p.byTopic = map[string]*topicKeys{}
		}
		p.byTopic[string(topic)] = k
	}
	if k.UUID != in.table.UUID {
		*k = topicKeys{Keys: rows.Keys{From: k.From, Learned: true}, UUID: in.table.UUID}
	}
	return k, nil
}

func (p *primaryKeys) load(ctx context.Context, state api.State, in *intake, topic string) (*topicKeys, error) {
	k := &topicKeys{UUID: in.table.UUID}
	if stored := state[keysOfPrefix+topic]; stored != nil {
		if json.Unmarshal(stored, k) != nil || !k.Valid() {
			return nil, fmt.Errorf("the sink's state %q is damaged; %s", keysOfPrefix+topic, rereadAdvice)
		}
		return k, nil
	}
	if err := p.inherit(ctx, in, topic, k); err != nil {
		return nil, err
	}
	return k, nil
}

// store keeps what was learned. That must precede the commit of any row with such a key.
func (p *primaryKeys) store(ctx context.Context, keep func(context.Context, api.State) error) error {
	var changes api.State
	for topic, k := range p.byTopic {
		if !k.Learned {
			continue
		}
		if changes == nil {
			changes = api.State{}
		}
		changes[keysOfPrefix+topic], _ = json.Marshal(k) // it always encodes
	}
	if changes == nil {
		return nil
	}
	if err := keep(ctx, changes); err != nil {
		return err
	}
	for _, k := range p.byTopic {
		k.Learned = false
	}
	return nil
}

// useKeys prepares an intake for the records of a topic. It fails if a primary key has changed.
func (r *router) useKeys(ctx context.Context, in *intake, topic []byte) (err error) {
	if !in.format.Debezium || !in.format.Upsert {
		return nil
	}
	in.keys, err = r.keys.of(ctx, r.state, in, topic)
	if err != nil {
		return inTable(in.name, err)
	}
	in.maker.UseKeys(&in.keys.Keys)
	if in.keys.Stopped != "" {
		return r.stopped(in)
	}
	return nil
}

// checkKey stops the table if err says that a primary key has changed. Otherwise it returns nil.
func (r *router) checkKey(in *intake, err error) error {
	change, changed := errors.AsType[*rows.KeyChange](err)
	if !changed {
		return nil
	}
	in.keys.StartOver(change)
	in.keys.Stopped = change.Error()
	return r.stopped(in)
}

func (r *router) stopped(in *intake) error {
	r.tables.forget(in.name) // so that the next attempt sees whether it was dropped
	return inTable(in.name, fmt.Errorf("%s, so its rows would go stale; drop the table, and then snapshot its source tables again", in.keys.Stopped))
}
