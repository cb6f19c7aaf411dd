package http

import (
	"errors"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
)

// httpHandler cuts a request into records. It is used by many goroutines.
type httpHandler interface {
	// limit is the largest request, unpacked.
	limit() int64
	// events makes records of the request's body, which batch has claimed.
	events(r *http.Request, batch *record.Slab) error
}

// httpError is an error with the status that tells it.
type httpError struct {
	status int
	err    error
}

func (e *httpError) Error() string { return e.err.Error() }

func refused(status int, format string, args ...any) error {
	return &httpError{status, fmt.Errorf(format, args...)}
}

// jsonHandler is Flume's JSONHandler.
type jsonHandler struct {
	max    int64
	compat bool
	pool   sync.Pool // of *jsonEvents
}

func newJSONHandler(max int64, env api.Env) *jsonHandler {
	return &jsonHandler{max: max, compat: env.Compat, pool: sync.Pool{New: func() any { return new(jsonEvents) }}}
}

func (h *jsonHandler) limit() int64 { return h.max }

func (h *jsonHandler) events(r *http.Request, batch *record.Slab) error {
	charset, err := h.charset(r.Header.Get("Content-Type"))
	if err != nil {
		return err
	}
	start, end := 0, len(batch.Buffer())
	if !charset.UTF8() {
		text := charset.Decode(nil, batch.Buffer())
		start = end
		copy(batch.Tail(len(text)), text)
		batch.Advance(len(text))
		end = len(batch.Buffer())
	}
	j := h.pool.Get().(*jsonEvents)
	defer h.pool.Put(j)
	switch err = j.parse(batch, start, end); {
	case err == nil:
	case errors.Is(err, errNullEvent):
		return refused(http.StatusInternalServerError, "%w", err)
	default:
		return refused(http.StatusBadRequest, "invalid JSON: %w", err)
	}
	if h.compat && charset.Unit() > 1 {
		for i := range batch.Len() { // Flume keeps bodies in the request's own character set
			batch.SetBody(i, charset.Encode(nil, batch.Body(i)))
		}
	}
	return nil
}

// charset is the request's character set. Without one it is UTF-8; Flume takes
// Latin-1 where the type is text, and accepts only the Unicode encodings.
func (h *jsonHandler) charset(contentType string) (*charsets.Charset, error) {
	if contentType == "application/json" { // the usual one needs no parsing
		return charsets.Lookup("")
	}
	media, params, _ := mime.ParseMediaType(contentType)
	name := params["charset"]
	if h.compat && !slices.Contains([]string{"", "utf-8", "utf-16", "utf-32"}, strings.ToLower(name)) {
		return nil, refused(http.StatusInternalServerError, "unsupported character set %q; use UTF-8, UTF-16 or UTF-32", name)
	}
	if name == "" && h.compat && strings.HasPrefix(media, "text/") {
		name = "ISO-8859-1"
	}
	charset, err := charsets.Lookup(name)
	if err != nil {
		return nil, refused(http.StatusInternalServerError, "%w", err)
	}
	return charset, nil
}

// blobHandler is Flume's BLOBHandler: a request is one record.
type blobHandler struct {
	max       int64
	mandatory []string
}

func newBlobHandler(s topologies.Settings) *blobHandler {
	return &blobHandler{max: s.Int64("maxBlobLength"), mandatory: configs.Members(s.String("mandatoryParameters"))}
}

func (h *blobHandler) limit() int64 { return h.max }

func (h *blobHandler) events(r *http.Request, batch *record.Slab) error {
	batch.Mark(0, len(batch.Buffer()))
	query := r.URL.Query()
	for _, name := range h.mandatory {
		if !query.Has(name) {
			return refused(http.StatusInternalServerError, "the parameter %s is missing", name)
		}
	}
	for name, values := range query {
		batch.SetHeader(0, name, []byte(values[0]))
	}
	return nil
}
