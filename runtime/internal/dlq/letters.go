package dlq

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// The limits of one page of letters.
const (
	pageDefault = 100
	pageMax     = 1000
	pageBytes   = 4 << 20
	pageTime    = 2 * time.Second
	reasonMax   = 4 << 10
)

// show truncates the body to maxBody bytes, unless that is 0.
func (s *Service) show(ctx context.Context, l *deadletter.Letter, maxBody int, d *disclosure) admin.DeadLetter {
	bodyBytes, withheld := len(l.Body), d.withholds(l)
	if withheld {
		l = new(l.Withheld())
	}
	body, reason := l.Body, topologies.Redact(l.Reason)
	if maxBody > 0 && len(body) > maxBody {
		end := maxBody
		for end > max(0, maxBody-utf8.UTFMax+1) && !utf8.RuneStart(body[end]) {
			end-- // so that text stays text
		}
		body = append([]byte(nil), body[:end]...)
	}
	decoded, decoding := s.Schemas.Topic(string(l.Header("topic"))).Show(ctx, l.Body, l.Header(schema.ValueHeader))
	if !decoding.Decoded() {
		decoded = nil
	} else if maxBody > 0 && len(decoded) > maxBody {
		decoded = append(bytes.ToValidUTF8(decoded[:maxBody], nil), "…"...)
	}
	if len(reason) > reasonMax {
		reason = strings.ToValidUTF8(reason[:reasonMax], "") + "…"
	}
	return admin.DeadLetter{
		ID: l.ID, Time: l.Time, Sink: l.Sink, Source: l.Source, Interceptor: l.Interceptor, Code: l.Code, Reason: reason,
		Redrives: l.Redrives, Edited: l.Edited, Headers: l.Headers, BinaryHeaders: l.BinaryHeaders, Body: body, BodyBytes: bodyBytes,
		Schema: decoding, Decoded: string(decoded), Withheld: withheld,
	}
}

func sizeOf(l *admin.DeadLetter) int {
	n := len(l.Body) + len(l.Reason) + len(l.Decoded)
	for key, value := range l.Headers {
		n += len(key) + len(value)
	}
	return n
}

// cursor is where a page begins. If the file has been rewritten since, the offset means
// nothing, and the page begins at the first letter after that time.
type cursor struct {
	generation uint32
	offset     int64
	after      int64 // Unix nanoseconds
}

const cursorFormat = "%x.%x.%x"

// Letters returns a page. It can be short or empty and still have a next one.
func (s *Service) Letters(ctx context.Context, q admin.DeadLetterQuery) (admin.DeadLetterPage, error) {
	page := admin.DeadLetterPage{Letters: []admin.DeadLetter{}}
	q.Limit = cmp.Or(q.Limit, pageDefault)
	if q.Limit < 0 || q.Limit > pageMax {
		return page, invalid("limit %d is out of range: 1 to %d", q.Limit, pageMax)
	}
	m, err := compile(ctx, q.DeadLetterSelection, s.Schemas)
	if err != nil {
		return page, err
	}
	var at cursor
	if q.Cursor != "" {
		if _, err := fmt.Sscanf(q.Cursor, cursorFormat, &at.generation, &at.offset, &at.after); err != nil || at.offset < 0 {
			return page, invalid("the cursor is not the next of an earlier page")
		}
	}
	snapshot, d, err := s.snapshot(q.Queue, q.Unredacted)
	if err != nil {
		return page, err
	}
	defer snapshot.Close()
	defer s.logShown(q.Queue, d)
	seeking := q.Cursor != "" && at.generation != snapshot.Generation
	if seeking {
		at.offset = 0
	}
	var last deadletter.Letter
	var failure error
	bytes, deadline := 0, time.Now().Add(pageTime)
	err = snapshot.Scan(at.offset, func(e deadletter.Entry) bool {
		if failure = ctx.Err(); failure != nil {
			return false
		}
		if seeking = seeking && !e.Letter().Time.After(time.Unix(0, at.after)); seeking {
			return true
		}
		if page.Scanned > 0 && (len(page.Letters) == q.Limit || bytes >= pageBytes || time.Now().After(deadline)) {
			page.Next = fmt.Sprintf(cursorFormat, snapshot.Generation, at.offset, at.after)
			return false
		}
		var ok bool
		if last, ok, failure = m.match(e); ok {
			page.Letters = append(page.Letters, s.show(ctx, &last, q.MaxBody, d))
			bytes += sizeOf(&page.Letters[len(page.Letters)-1])
		}
		if !last.Time.IsZero() {
			at.after = max(0, last.Time.UnixNano())
		}
		page.Scanned, at.offset = page.Scanned+1, e.End
		return failure == nil
	})
	page.FilterErrors, page.FilterError = m.misfits, m.misfit
	if m.misfits > 0 && d.withholds(&m.misfitLetter) {
		page.FilterError = "the reason is withheld, since it may quote an event that is not masked"
	}
	return page, errors.Join(failure, err)
}

func (s *Service) snapshot(queue string, unredacted bool) (*deadletter.Snapshot, *disclosure, error) {
	name, q, err := s.find(queue)
	if err != nil {
		return nil, nil, err
	}
	snapshot, err := q.Snapshot()
	return snapshot, s.disclosure(name, unredacted), err
}

// Letter returns one letter. Of several with the id, which a crash can leave, it is the newest.
func (s *Service) Letter(ctx context.Context, queue, id string, maxBody int, unredacted bool) (admin.DeadLetter, error) {
	snapshot, d, err := s.snapshot(queue, unredacted)
	if err != nil {
		return admin.DeadLetter{}, err
	}
	defer snapshot.Close()
	l, _, err := s.findLetter(ctx, snapshot, queue, id)
	if err != nil {
		return admin.DeadLetter{}, err
	}
	defer s.logShown(queue, d)
	return s.show(ctx, &l, maxBody, d), nil
}

func (s *Service) findLetter(ctx context.Context, in *deadletter.Snapshot, queue, id string) (l deadletter.Letter, index int, err error) {
	index = -1
	err = in.Scan(0, func(e deadletter.Entry) bool {
		if e.ID() == id {
			l, index = e.Letter(), e.Index
		}
		return ctx.Err() == nil
	})
	if err = errors.Join(err, ctx.Err()); err == nil && index < 0 {
		err = notFound("queue %s of node %s has no letter %.64q; it may have been redriven or purged", queue, s.node, id)
	}
	return l, index, err
}

// Edit changes a letter durably. It keeps its id and its place.
func (s *Service) Edit(ctx context.Context, edit admin.DeadLetterEdit) (admin.DeadLetter, error) {
	if edit.Body == nil && len(edit.SetHeaders)+len(edit.RemoveHeaders) == 0 {
		return admin.DeadLetter{}, invalid("nothing to change: give a body, or headers to set or remove")
	}
	name, q, err := s.find(edit.Queue)
	if err != nil {
		return admin.DeadLetter{}, err
	}
	r, err := rewrite(name, q)
	if err != nil {
		return admin.DeadLetter{}, err
	}
	defer r.Close()
	l, index, err := s.findLetter(ctx, r.Snapshot, edit.Queue, edit.ID)
	if err != nil {
		return admin.DeadLetter{}, err
	}
	if l.Code == deadletter.CodeDamaged {
		return admin.DeadLetter{}, invalid("letter %s is a damaged line, not an event; it can only be shown and purged", l.ID)
	}
	if edit.Body != nil {
		l.Body = *edit.Body
	}
	for _, key := range edit.RemoveHeaders {
		l.DeleteHeader(key)
	}
	for key, value := range edit.SetHeaders {
		l.SetHeader(key, []byte(value))
	}
	l.Edited = time.Now()
	r.Replace(index, l)
	return s.show(ctx, &l, 0, s.disclosure(name, false)), r.Commit(ctx)
}
