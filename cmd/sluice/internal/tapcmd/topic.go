package tapcmd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	pageMax = 500 // records; the route's limit
	// pauseMin keeps a filter that rarely matches from scanning without a break.
	pauseMin = 250 * time.Millisecond
)

// place is what a record has besides an event's fields.
type place struct {
	Partition int32   `json:"partition"`
	Offset    int64   `json:"offset"`
	Key       *string `json:"key,omitempty"`
	KeyBase64 []byte  `json:"keyBase64,omitempty"`
}

// topicFeed tails a topic through the admin API. Its counts are of offsets.
type topicFeed struct {
	client  *admin.Client
	options options
	query   url.Values
	counts  tap.Counts
	resume  time.Time // keeps the rate
}

func openTopic(ctx context.Context, c *admin.Client, name string, o options) (feed, error) {
	query := url.Values{"topic": {name}, "direction": {"tail"}, "limit": {"1"}}
	end, err := c.Records(ctx, query)
	if err != nil {
		return nil, err
	}
	if o.Side != "" || o.node != "" {
		return nil, errors.New("a topic takes neither --side nor --node")
	}
	query.Set("cursor", end.Newer)
	query.Set("filter", o.Where)
	return &topicFeed{client: c, options: o, query: query}, nil
}

func (f *topicFeed) next(ctx context.Context, wait time.Duration) (page, error) {
	backoff.Sleep(ctx, min(wait, time.Until(f.resume)))
	limit := int64(min(f.options.Rate, pageMax))
	if f.options.Limit > 0 {
		limit = min(limit, f.options.Limit-f.counts.Shown)
	}
	f.query.Set("limit", fmt.Sprint(limit))
	f.query.Set("wait", fmt.Sprint(int(wait.Seconds())))
	read, err := f.client.Records(ctx, f.query)
	if err != nil {
		return page{}, err
	}
	f.query.Set("cursor", read.Newer)
	f.resume = time.Now().Add(max(pauseMin, time.Duration(len(read.Records))*time.Second/time.Duration(f.options.Rate)))

	p, c := page{Page: tap.Page{Running: true, FilterError: read.Problem}}, &f.counts
	for _, r := range slices.Backward(read.Records) {
		c.Shown++
		event, at := eventOf(r)
		event.Seq = c.Shown
		p.Events, p.places = append(p.Events, event), append(p.places, at)
	}
	c.Seen += read.Scanned + read.Skipped + read.Expired
	c.Unexamined += read.Skipped + read.Expired
	c.Failed += read.Unreadable
	if rest := read.Scanned - read.Unreadable - int64(len(read.Records)); f.options.Where != "" {
		c.Unmatched += rest
	} else {
		c.Unexamined += rest // transaction markers and aborted records
	}
	p.Counts, p.Done = *c, f.options.Limit > 0 && c.Shown >= f.options.Limit
	return p, nil
}

func (*topicFeed) close(context.Context) {}

func eventOf(r admin.Record) (tap.Event, place) {
	e := tap.Event{Time: time.UnixMilli(r.Timestamp), Headers: map[string]string{}, Truncated: r.MoreHeaders > 0}
	if v := r.Value; v != nil {
		e.Body, e.BodyBase64, e.Size, e.Truncated = v.Text, v.Base64, v.Size, e.Truncated || v.Truncated
		e.Schema = v.Schema
	}
	for _, h := range r.Headers {
		if e.Headers[h.Key] = ""; h.Value != nil {
			e.Headers[h.Key], e.Truncated = h.Value.Text+string(h.Value.Base64), e.Truncated || h.Value.Truncated
		}
	}
	at := place{Partition: r.Partition, Offset: r.Offset}
	if k := r.Key; k != nil {
		if at.KeyBase64, e.Truncated = k.Base64, e.Truncated || k.Truncated; k.Base64 == nil {
			at.Key = &k.Text
		}
	}
	return e, at
}
