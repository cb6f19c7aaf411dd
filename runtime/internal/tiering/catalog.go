package tiering

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
)

// catalog is what a restore needs besides the partitions' manifests.
type catalog struct {
	Cluster      string            `json:"cluster"`
	Incarnations []incarnation     `json:"incarnations"`
	Defaults     map[string]string `json:"defaults,omitempty"` // the topic configs that the brokers supply
	Topics       []catalogTopic    `json:"topics"`
	Groups       []catalogGroup    `json:"groups,omitempty"`
	// HighWatermarks, by tiered topic, tell a restore what the store lacks.
	HighWatermarks map[string][]record.Offset `json:"highWatermarks,omitempty"`
}

type catalogTopic struct {
	Name       string             `json:"name"`
	ID         controller.TopicID `json:"id"`
	Partitions int32              `json:"partitions"`
	Replicas   int16              `json:"replicas"`
	Configs    map[string]string  `json:"configs,omitempty"`
}

func (t catalogTopic) tiered() bool { return (&controller.Topic{Configs: t.Configs}).Tiered() }

// envelope is a stored catalog. An encrypted one is sealed like a backup of the node that wrote it.
type envelope struct {
	Catalog json.RawMessage `json:"catalog,omitempty"`
	Keys    string          `json:"keys,omitempty"`
	Sealed  []byte          `json:"sealed,omitempty"`
}

// catalogFile is the name of a stored catalog.
type catalogFile struct {
	in      tiered.IncarnationID
	written int64 // ms
	nonce   uint32
	suffix  string // of an incomplete file
}

const catalogFormat = "catalog-%013d-%08x"

func (f catalogFile) name() string {
	return f.in.String() + "/" + fmt.Sprintf(catalogFormat, f.written, f.nonce) + f.suffix
}

// catalogs lists the complete catalogs of an incarnation, the newest first, and the remains of others.
func (e *env) catalogs(ctx context.Context, in tiered.IncarnationID) (complete, partial []catalogFile, err error) {
	list, err := e.tier.List(ctx, in.String())
	for _, file := range list {
		f := catalogFile{in: in}
		switch n, _ := fmt.Sscanf(file.Name, catalogFormat+"%s", &f.written, &f.nonce, &f.suffix); n {
		case 2:
			complete = append(complete, f)
		case 3:
			partial = append(partial, f)
		}
	}
	slices.SortFunc(complete, func(a, b catalogFile) int { return cmp.Compare(b.written, a.written) })
	return complete, partial, err
}

func (e *env) deleteCatalogs(ctx context.Context, files []catalogFile) error {
	for _, f := range files {
		if err := e.tier.Delete(ctx, f.name()); err != nil {
			return err
		}
	}
	return nil
}

// putCatalog stores c twice, so that one damaged file does not prevent a restore, and deletes its predecessors.
// confirm is called once they are listed.
func (e *env) putCatalog(ctx context.Context, c catalog, confirm func() error) error {
	in, cipher := c.Incarnations[0].ID, e.Disk.Cipher()
	if cipher == nil && slices.ContainsFunc(c.Incarnations, func(in incarnation) bool { return in.Key != nil }) {
		return errors.New("the tier is encrypted and this node is not, so the catalog would expose its key: encrypt every node")
	}
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	stored := envelope{Catalog: text}
	if cipher != nil {
		cipher = cipher.Frozen()
		stored = envelope{Keys: cipher.Wrapped().String(), Sealed: cipher.Seal(nil, text, catalogContext(in))}
	}
	old, partial, err := e.catalogs(ctx, in)
	if err == nil {
		err = confirm()
	}
	if err != nil {
		return err
	}
	written := time.Now().UnixMilli()
	if len(old) > 0 {
		written = max(written, old[0].written+1)
	}
	for range 2 {
		if err := e.tier.PutDocument(ctx, catalogFile{in: in, written: written, nonce: rand.Uint32()}.name(), nil, stored); err != nil {
			return err
		}
	}
	return e.deleteCatalogs(ctx, append(old, partial...))
}

func catalogContext(in tiered.IncarnationID) []byte { return []byte("catalog " + in.String()) }

func (e *env) getCatalog(ctx context.Context, f catalogFile) (c catalog, err error) {
	var stored envelope
	if err := e.tier.GetDocument(ctx, f.name(), nil, &stored); err != nil {
		return c, err
	}
	if stored.Keys != "" {
		stored.Catalog, err = e.unseal(f.in, stored)
	}
	if err == nil {
		err = json.Unmarshal(stored.Catalog, &c)
	}
	if err != nil {
		return c, fmt.Errorf("%s: %w", f.name(), err)
	}
	return c, nil
}

func (e *env) unseal(in tiered.IncarnationID, stored envelope) ([]byte, error) {
	wrapped, err := encryption.ParseWrapped(stored.Keys)
	if err != nil {
		return nil, err
	}
	keys, err := e.Keys()
	if err != nil {
		return nil, err
	}
	cipher, err := wrapped.Unwrap(keys)
	if err != nil {
		return nil, err
	}
	return cipher.Open(nil, stored.Sealed, catalogContext(in))
}

// checkStore fails unless this node's store is the one in which an incarnation was published.
func (e *env) checkStore(ctx context.Context, in tiered.IncarnationID) error {
	list, err := e.tier.List(ctx, in.String())
	if err == nil && len(list) == 0 {
		return fmt.Errorf("this node's store has nothing in %s/: give every node the same --tier, and for file:// the same mounted volume", in)
	}
	return err
}

// catalogOf describes the topics of image.
func (e *env) catalogOf(image *controller.Image) catalog {
	c := catalog{Cluster: image.ClusterID, Incarnations: stateOf(image).Incarnations, Defaults: e.inherited(image)}
	for _, t := range image.Topics() {
		if !t.Internal {
			c.Topics = append(c.Topics, catalogTopic{t.Name, t.ID, int32(len(t.Partitions)), t.ReplicationFactor(), t.Configs})
		}
	}
	return c
}

// inherited returns the configs of a topic that sets none, where they are not the built-in defaults.
func (e *env) inherited(image *controller.Image) map[string]string {
	return image.Effective(&controller.Topic{}, e.Broker().Node(), e.Broker().Settings().Configs)
}

// highWatermarks asks the leaders of the tiered topics; one that does not answer has -1.
func (e *env) highWatermarks(ctx context.Context, topics []catalogTopic) map[string][]record.Offset {
	var ids []partition.ID
	for _, t := range topics {
		for i := int32(0); t.tiered() && i < t.Partitions; i++ {
			ids = append(ids, partition.ID{Topic: t.Name, Index: i})
		}
	}
	byTopic := map[string][]record.Offset{}
	for i, end := range e.Broker().Ends(ctx, ids) {
		byTopic[ids[i].Topic] = append(byTopic[ids[i].Topic], end)
	}
	return byTopic
}
