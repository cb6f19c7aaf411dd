package linkmeta

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

// Progress identifies a change of a cluster's metadata, as an index and a term do in Raft.
type Progress struct {
	Epoch record.Offset `json:"epoch"`
	At    int64         `json:"at"` // Unix milliseconds
}

// History says whether a cluster's metadata has a Progress in its past. "" is unknown: the log no
// longer reaches back to it.
type History string

// The answers.
const (
	Contains History = "contains"
	Lacks    History = "lacks"
)

// catchUpWait is below the timeout of a link's request.
const catchUpWait = 2 * time.Second

// Serve is Answer from the current metadata: a node that lags would pass for an old backup.
func (q ExportRequest) Serve(ctx context.Context, control controller.Ref, c Caller) Export {
	ctx, cancel := context.WithTimeout(ctx, catchUpWait)
	defer cancel()
	if control.CatchUp(ctx) != nil {
		return q.Answer(control.Image(), c)
	}
	image := control.Image()
	at, err := control.WrittenAt(image.Epoch)
	since, sinceErr := control.WrittenAt(q.Since.Epoch)
	if err != nil || sinceErr != nil {
		return q.Answer(image, c)
	}
	now := Progress{image.Epoch, at}
	unchanged := q.Known != "" && q.KnownAt == now
	q.Secrets = q.Secrets && !unchanged
	e := q.Answer(image, c)
	if unchanged {
		e.Sum = q.Known
	}
	e.Progress = now
	switch {
	case q.Since.Epoch > image.Epoch:
		e.History = Lacks
	case since == 0 || q.Since.At == 0:
	case since == q.Since.At:
		e.History = Contains
	default:
		e.History = Lacks
	}
	return e
}

// SourceKind is the kind of the object, named as its link, that holds a Source.
const SourceKind = "link-source"

// Source is how far a link has followed its source.
type Source struct {
	// Lineage and Progress are stored before anything of them is copied.
	Lineage  lineage.Lineage `json:"lineage,omitempty"`
	Progress Progress        `json:"progress,omitzero"`
	// Commits is the sum of the end offsets of __consumer_offsets; 0 if the link may not describe it.
	Commits int64 `json:"commits,omitempty"`
	// Point is a time, by this cluster's clock, before which all that the source acknowledged is here.
	Point time.Time `json:"point,omitzero"`
	// Brokers are the addresses at which a failover looks for the source, besides the link's own.
	Brokers []string `json:"brokers,omitempty"`
	// Older is the source's lineage while the source may be older than the copy.
	Older lineage.Lineage `json:"older,omitempty"`
}

// FindSource returns the zero Source for a link that has stored none.
func FindSource(image *controller.Image, link string) Source {
	if o, ok := image.Object(SourceKind, link); ok {
		return Decode[Source](o)
	}
	return Source{}
}

// Change writes s for a link.
func (s Source) Change(link string) controller.ObjectChange {
	return controller.ObjectChange{Kind: SourceKind, Name: link, Value: JSON(s)}
}
