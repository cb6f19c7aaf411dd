package elasticsearch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/topologies"
)

// idBytesMax is the server's limit. A longer id fails the whole request.
const idBytesMax = 512

// recordSettings make an index follow a topic: a document for each key, made of its value.
type recordSettings struct {
	bodyOnly, byKey bool
	tombstones      string
}

func readRecordSettings(s topologies.Settings, create bool) recordSettings {
	r := recordSettings{strings.EqualFold(s.String("serializer"), "body"), chooses(s, "documentId", "key"), strings.ToLower(s.String("tombstones"))}
	switch {
	case r.byKey && create:
		s.Fail("documentId", "with opType create, all but the first event of a key would be dropped; use opType index")
	case s.Has("tombstones") && !r.bodyOnly:
		s.Fail("tombstones", "it needs serializer body")
	case r.tombstones == "delete" && (!r.byKey || !chooses(s, "indexNameBuilder", "simple")):
		s.Fail("tombstones", "delete needs documentId key and indexNameBuilder simple, to find the document")
	}
	return r
}

func (r recordSettings) deletes(it *item) bool {
	return r.tombstones == "delete" && typed.IsTombstone(it.slab, it.i)
}

func (k *sink) keyedAction(ctx context.Context, it *item) ([]byte, error) {
	key, _, err := typed.Key(ctx, k.env.Internal.Schemas, it.slab, it.i)
	if err != nil {
		return nil, err
	}
	if len(key) == 0 || len(key) > idBytesMax {
		return nil, fmt.Errorf("documentId is key, and the key has %d bytes; an id has 1 to %d", len(key), idBytesMax)
	}
	operation := "index"
	if k.deletes(it) {
		operation = "delete"
	}
	return fmt.Appendf(nil, `{"%s":{"_index":"%s","_id":%s}}`+"\n", operation, k.indexOf(it), appendString(nil, key)), nil
}

func (k *sink) renderBody(ctx context.Context, it *item) error {
	if it.doc = (span{len(k.text), len(k.text)}); k.deletes(it) {
		return nil
	}
	body, err := typed.Body(ctx, k.env.Internal.Schemas, it.slab, it.i)
	switch {
	case err != nil:
		return err
	case len(body) == 0:
		return errors.New("the body is empty, as that of a tombstone is; see the sink's property tombstones")
	}
	text := appendValue(k.text, bytes.TrimSpace(body))
	if text[len(k.text)] != '{' {
		return errors.New("the body is not a JSON object")
	}
	k.text, it.doc.end = text, len(text)
	return nil
}
