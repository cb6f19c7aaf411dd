package otlp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/internal/otlp"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// readingMax bounds the bodies of all requests.
	readingMax = 256 << 20
	// decodingMax bounds the bodies that are decoded at once; a larger one is decoded alone.
	// A decoded request takes about ten times its size, and one of empty records far more.
	decodingMax = 4 << 20
	// eventBytesMax bounds the events of a request, each of which has a copy of its resource.
	eventBytesMax = 128 << 20
)

var errBusy = errors.New("too many large requests at once; retry later")

func (s *source) receive(ctx context.Context, out api.Out, encoding otlp.Encoding, r *http.Request) (otlp.Partial, error) {
	body := &netio.Charged{Slab: record.NewSlab(int(min(max(r.ContentLength, 0), 1<<20)) + 1024), Budget: &s.reading}
	defer body.Release()
	defer body.Settle()
	if err := s.read(r, body); err != nil {
		return otlp.Partial{}, err
	}
	weight := min(int64(len(body.Buffer())), decodingMax)
	if err := s.decoding.Acquire(r.Context(), weight); err != nil {
		return otlp.Partial{}, errBusy
	}
	defer s.decoding.Release(weight)
	request, err := encoding.Decode(body.Buffer())
	if errors.Is(err, otlp.ErrTooMany) {
		return otlp.Partial{}, refuse(http.StatusRequestEntityTooLarge, "%w; send smaller batches", err)
	}
	if err != nil {
		s.env.Counters.Malformed.Add(1)
		return otlp.Partial{}, refuse(http.StatusBadRequest, "not an ExportLogsServiceRequest in %s: %w", encoding, err)
	}
	events, partial := request.Events(time.Now())
	if sizeOf(events) > eventBytesMax {
		return otlp.Partial{}, refuse(http.StatusRequestEntityTooLarge, "with their resource attributes the log records exceed %d bytes; send smaller batches", eventBytesMax)
	}
	if err := store(ctx, out, events, &partial); err != nil {
		return otlp.Partial{}, err
	}
	s.env.Counters.Malformed.Add(partial.Rejected)
	return partial, nil
}

// read puts the decompressed body into a buffer.
func (s *source) read(r *http.Request, into *netio.Charged) (err error) {
	tooLarge := refuse(http.StatusRequestEntityTooLarge, "the request exceeds maxRequestBytes (%d); send smaller batches", s.maxBytes)
	if r.ContentLength > s.maxBytes {
		return tooLarge
	}
	var body io.Reader = http.MaxBytesReader(nil, r.Body, s.maxBytes)
	switch strings.ToLower(r.Header.Get("Content-Encoding")) {
	case "", "identity":
	case "gzip":
		body, err = compression.OpenGzip(body)
	default:
		return refuse(http.StatusUnsupportedMediaType, "the Content-Encoding must be gzip or none")
	}
	for err == nil {
		tail := into.Tail(512)
		if tail == nil {
			return errBusy
		}
		var n int
		n, err = body.Read(tail)
		if into.Advance(n); int64(len(into.Buffer())) > s.maxBytes {
			return tooLarge
		}
	}
	switch {
	case err == io.EOF:
		return nil
	case errors.As(err, new(*http.MaxBytesError)):
		return tooLarge
	case errors.As(err, new(net.Error)): // a client would drop what gets a 4xx
		return fmt.Errorf("read the request: %w", err)
	}
	s.env.Counters.Malformed.Add(1)
	return refuse(http.StatusBadRequest, "read the request: %w", err)
}

func sizeOf(events []otlp.Event) (size int) {
	for i := range events {
		size += events[i].Size()
	}
	return size
}

// store puts the events together if the channels can take that many, else in pieces: a
// client drops a request that is refused as too large, and its batch size is rarely the channel's.
func store(ctx context.Context, out api.Out, events []otlp.Event, partial *otlp.Partial) error {
	for n := len(events); len(events) > 0; {
		n = min(n, len(events))
		batch := record.NewSlab(sizeOf(events[:n]) + batching.Headroom)
		batch.SetTime(time.Now().UnixMilli())
		for i := range n {
			events[i].AppendTo(batch)
		}
		switch err := out.Store(ctx, batch); {
		case err == nil:
			events = events[n:]
		case !errors.Is(err, api.ErrBatchTooLarge):
			return err
		case n > 1:
			n = (n + 1) / 2
		default:
			partial.Rejected++
			partial.Message = cmp.Or(partial.Message, "a log record is larger than the channel")
			events, n = events[1:], len(events)
		}
	}
	return nil
}
