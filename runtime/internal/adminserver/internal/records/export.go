package records

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/admin"
)

// writeTimeout is how long a client may take to read a download.
const writeTimeout = time.Minute

// Download sends the whole key or value of a record. After an error nothing has been sent.
func (b *Browser) Download(ctx context.Context, client *kgo.Client, params url.Values, w http.ResponseWriter) error {
	part := cmp.Or(params.Get("part"), "value")
	keep, ok := map[string]sizes{"key": {key: wholeSizes.key}, "value": {value: wholeSizes.value}}[part]
	if !ok {
		return invalid("part %q: want key or value", part)
	}
	if err := acquire(ctx, b.downloads); err != nil {
		return err
	}
	defer b.downloads.Release(1)
	params.Set("decode", "false")
	r, err := b.one(ctx, client, params, keep)
	if err != nil {
		return err
	}
	data := r.Value
	if part == "key" {
		data = r.Key
	}
	if data == nil {
		return fmt.Errorf("%w %s to download: it is null", ErrNoRecord, part)
	}
	w.Header().Set("Content-Length", strconv.Itoa(data.Size))
	attach(w, "application/octet-stream", fmt.Sprintf("%s-%d-%d-%s.bin", params.Get("topic"), r.Partition, r.Offset, part))
	_, _ = w.Write(rawBytes(data)) // only a client that has gone fails it
	return nil
}

// Export sends a page of whole records as JSON lines or CSV. Its headers say how to go on.
// After an error nothing has been sent.
func (b *Browser) Export(ctx context.Context, client *kgo.Client, params url.Values, w http.ResponseWriter) error {
	format := cmp.Or(params.Get("format"), "jsonl")
	q, err := parseQuery(params, exportLimitMax)
	switch {
	case err != nil:
		return err
	case format != "jsonl" && format != "csv":
		return invalid("format %q: want jsonl or csv", format)
	case q.direction == tail:
		return invalid("an export's direction is older or newer")
	}
	if err := acquire(ctx, b.downloads); err != nil {
		return err
	}
	defer b.downloads.Release(1)
	page, err := b.read(ctx, client, q, wholeSizes)
	if err != nil {
		return err
	}
	if len(page.Unavailable) > 0 { // a file has no place to say what it lacks
		return fmt.Errorf("%w: partition %d: %s", ErrUnavailable, page.Unavailable[0].Partition, page.Unavailable[0].Reason)
	}
	next, remaining := page.Older, page.Before
	if q.direction == newer {
		next, remaining = page.Newer, page.After
	}
	h := w.Header()
	h.Set("Sluice-Cursor", next)
	h.Set("Sluice-Remaining", strconv.FormatInt(remaining, 10))
	h.Set("Sluice-Records", strconv.Itoa(len(page.Records)))
	h.Set("Sluice-Unreadable", strconv.FormatInt(page.Unreadable, 10))
	// Only a client that has gone fails the writes.
	if format == "csv" {
		attach(w, "text/csv; charset=utf-8", q.topic+".csv")
		_ = writeCSV(w, page.Records)
	} else {
		attach(w, "application/jsonl", q.topic+".jsonl")
		_ = writeJSONLines(w, page.Records)
	}
	return nil
}

func attach(w http.ResponseWriter, contentType, name string) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout)) // an embedder's writer may have none
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
}

// exported is a line of a JSON export.
type exported struct {
	Partition     int32            `json:"partition"`
	Offset        int64            `json:"offset"`
	Timestamp     int64            `json:"timestamp"`
	Key           *string          `json:"key"`
	KeyEncoding   string           `json:"keyEncoding,omitempty"`
	Value         *string          `json:"value"`
	ValueEncoding string           `json:"valueEncoding,omitempty"`
	Headers       []exportedHeader `json:"headers"`
	MoreHeaders   int              `json:"moreHeaders,omitempty"`
}

type exportedHeader struct {
	Key      string  `json:"key"`
	Value    *string `json:"value"`
	Encoding string  `json:"encoding,omitempty"`
}

func exportOf(r *admin.Record) exported {
	e := exported{Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp, Headers: []exportedHeader{}, MoreHeaders: r.MoreHeaders}
	e.Key, e.KeyEncoding = encoded(r.Key)
	e.Value, e.ValueEncoding = encoded(r.Value)
	for _, h := range r.Headers {
		value, encoding := encoded(h.Value)
		e.Headers = append(e.Headers, exportedHeader{h.Key, value, encoding})
	}
	return e
}

func encoded(b *admin.RecordBytes) (text *string, encoding string) {
	switch {
	case b == nil:
		return nil, ""
	case b.Schema.Decoded():
		return &b.Text, "schema:" + b.Schema.ID
	case len(b.Base64) > 0:
		return new(base64.StdEncoding.EncodeToString(b.Base64)), "base64"
	}
	return &b.Text, ""
}

func writeJSONLines(w io.Writer, records []admin.Record) error {
	out := bufio.NewWriter(w)
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)
	for i := range records {
		if err := lines.Encode(exportOf(&records[i])); err != nil {
			return err
		}
	}
	return out.Flush()
}

func writeCSV(w io.Writer, records []admin.Record) error {
	out := csv.NewWriter(w)
	if err := out.Write([]string{"partition", "offset", "time", "key", "key_encoding", "value", "value_encoding", "headers"}); err != nil {
		return err
	}
	for i := range records {
		e, at := exportOf(&records[i]), ""
		if e.Timestamp >= 0 {
			at = time.UnixMilli(e.Timestamp).UTC().Format("2006-01-02T15:04:05.000Z")
		}
		key, keyEncoding := csvCells(e.Key, e.KeyEncoding)
		value, valueEncoding := csvCells(e.Value, e.ValueEncoding)
		headers, _ := json.Marshal(e.Headers) // strings always encode
		row := []string{strconv.Itoa(int(e.Partition)), strconv.FormatInt(e.Offset, 10), at, key, keyEncoding, value, valueEncoding, string(headers)}
		if err := out.Write(row); err != nil {
			return err
		}
	}
	out.Flush()
	return out.Error()
}

// csvCells returns a key or value and its encoding. What a spreadsheet would run as a
// formula gets a leading apostrophe, and so does an apostrophe, which keeps it reversible.
func csvCells(text *string, encoding string) (string, string) {
	if text == nil {
		return "", "null"
	}
	cell := *text
	first, _ := utf8.DecodeRuneInString(strings.TrimLeftFunc(cell, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }))
	if strings.ContainsRune("=+-@'＝＋－＠", first) || strings.HasPrefix(cell, "\t") || strings.HasPrefix(cell, "\r") {
		cell = "'" + cell
	}
	return cell, cmp.Or(encoding, "text")
}
