package broker

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// asMirror applies a topic's mirror object, if it has one, to the config of its partitions.
func asMirror(config *partition.Config, object controller.Object) {
	var m struct {
		linkapi.MirrorPolicy
		Ends       []int64 `json:"ends"`
		RolledBack bool    `json:"rolledBack"`
	}
	writable := len(object.Value) == 0 || json.Unmarshal(object.Value, &m) == nil && m.State == linkapi.Promoted && !m.RolledBack
	config.Cuts = cutsOf(m.MirrorPolicy)
	if m.Rehearsal {
		config.Delete, config.Compact = false, false
	}
	if m.Inherited != nil {
		config.Copied = copiedOf(&m.Inherited.Promotion, m.Inherited.Ends)
	}
	if writable {
		config.Copied = cmp.Or(copiedOf(m.Promotion, m.Ends), config.Copied)
		return
	}
	config.Mirror = partition.MirrorStopped
	if m.State == linkapi.Mirroring {
		config.Mirror = partition.MirrorCopying
	}
	// A standby runs for years, and would otherwise keep every version of every key.
	config.Compact = config.Compact && m.Standby && m.State == linkapi.Mirroring
}

func isMirror(image *controller.Image, topic controller.TopicID) bool {
	var config partition.Config
	object, _ := image.Object(linkapi.MirrorKind, topic.String())
	asMirror(&config, object)
	return config.Mirror != partition.NotMirror
}

func copiedOf(p *linkapi.Promotion, ends []int64) *partition.Copied {
	if p == nil {
		return nil
	}
	source, _ := partition.ParseConfig(p.Retention) // the link has checked them
	return &partition.Copied{Promoted: time.UnixMilli(p.At), Ends: ends, Retention: source.Retention}
}

func cutsOf(m linkapi.MirrorPolicy) *partition.TopicCuts {
	if len(m.Cuts) == 0 {
		return nil
	}
	cuts := partition.TopicCuts{}
	for index, list := range m.Cuts {
		for _, c := range list {
			open := map[int64]record.Offset{}
			for producer, first := range c.Open {
				open[producer] = record.Offset(first)
			}
			cuts[index] = append(cuts[index], partitionlog.Cut{From: record.Offset(c.From), To: record.Offset(c.To), Epoch: c.Epoch, Open: open})
		}
	}
	return &cuts
}
