package dlq

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/internal/pipeline/filter"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/admin"
)

// idsMax bounds the ids of one request.
const idsMax = 10_000

// matcher is a compiled selection.
type matcher struct {
	ids    map[string]bool // nil: any
	code   string
	filter *filter.Filter
	decode func(topic, body, header []byte) ([]byte, error)

	// The letters on which the filter failed, which do not match, and why the first did.
	misfits      int64
	misfit       string
	misfitLetter deadletter.Letter // which misfit may quote
}

func compile(ctx context.Context, s admin.DeadLetterSelection, schemas *schema.Decoder) (*matcher, error) {
	if len(s.IDs) > idsMax {
		return nil, invalid("%d ids are too many: the limit is %d; select by code or with a filter", len(s.IDs), idsMax)
	}
	f, err := filter.Compile(s.Where)
	if err != nil {
		return nil, invalid("%w", err)
	}
	m := &matcher{code: s.Code, filter: f}
	m.decode = func(topic, body, header []byte) ([]byte, error) {
		return schemas.Topic(string(topic)).JSON(ctx, body, header)
	}
	if len(s.IDs) > 0 {
		m.ids = map[string]bool{}
		for _, id := range s.IDs {
			m.ids[id] = true
		}
	}
	return m, nil
}

// match decodes e if it is selected. An error ends the scan.
func (m *matcher) match(e deadletter.Entry) (l deadletter.Letter, ok bool, err error) {
	if m.ids != nil && !m.ids[e.ID()] {
		return l, false, nil
	}
	l = e.Letter()
	if m.code != "" && l.Code != m.code {
		return l, false, nil
	}
	if m.filter == nil {
		return l, true, nil
	}
	r := filter.Record{Value: l.Body, Timestamp: l.Time.UnixMilli()}
	for key := range l.Headers {
		r.Headers = append(r.Headers, filter.Header{Key: key, Value: l.Header(key)})
	}
	if decoded, err := m.decode(l.Header("topic"), l.Body, l.Header(schema.ValueHeader)); err == nil {
		r.Value = decoded
	} else if errors.Is(err, schema.ErrUnavailable) { // a purge must not select other letters than a list did
		return l, false, fmt.Errorf("letter %s: %w", l.ID, err)
	}
	ok, err = m.filter.Match(&r)
	if errors.Is(err, filter.ErrLimit) {
		return l, false, invalid("letter %s: %w", l.ID, err)
	}
	if err != nil {
		if m.misfits++; m.misfits == 1 {
			m.misfit = err.Error()
			m.misfitLetter = l
		}
	}
	return l, ok, nil
}
