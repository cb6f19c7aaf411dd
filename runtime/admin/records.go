package admin

import (
	"context"
	"net/url"

	"github.com/sluicehq/sluice/internal/schema"
)

// Records reads a page of a topic. The query is that of GET /api/v1/records.
func (c *Client) Records(ctx context.Context, query url.Values) (RecordPage, error) {
	return get[RecordPage](ctx, c, "/api/v1/records?"+query.Encode())
}

// RecordPage is the matching records of one stretch of a topic. The counts are of offsets,
// some of which hold no record.
type RecordPage struct {
	Records []Record `json:"records"`
	// Older and Newer are the cursors at the two ends of the stretch.
	Older   string `json:"older"`
	Newer   string `json:"newer"`
	Scanned int64  `json:"scanned"`
	Before  int64  `json:"before"`
	After   int64  `json:"after"`
	// Skipped lie between a tail's cursor and the stretch.
	Skipped int64 `json:"skipped,omitempty"`
	// Expired were deleted from the log after the cursor was made.
	Expired int64 `json:"expired,omitempty"`
	// Unreadable counts the records that the filter or the decoder failed on; Problem is the first failure.
	Unreadable  int64                  `json:"unreadable,omitempty"`
	Problem     string                 `json:"problem,omitempty"`
	Unavailable []UnavailablePartition `json:"unavailable,omitempty"`
}

// UnavailablePartition is a partition that a page may lack records of.
type UnavailablePartition struct {
	Partition int32  `json:"partition"`
	Reason    string `json:"reason"`
}

// Record is a record as the API shows it. A null key or value is nil.
type Record struct {
	Partition int32          `json:"partition"`
	Offset    int64          `json:"offset,string"`
	Timestamp int64          `json:"timestamp"`
	Key       *RecordBytes   `json:"key"`
	Value     *RecordBytes   `json:"value"`
	Headers   []RecordHeader `json:"headers,omitempty"`
	// MoreHeaders is the number of headers left out.
	MoreHeaders   int    `json:"moreHeaders,omitempty"`
	Compression   string `json:"compression,omitempty"`
	Transactional bool   `json:"transactional,omitempty"`
}

// RecordHeader is a header of a Record.
type RecordHeader struct {
	Key   string       `json:"key"`
	Value *RecordBytes `json:"value"`
}

// RecordBytes is a key or a value, or its beginning: as text, or else as binary data.
type RecordBytes struct {
	Text      string `json:"text,omitempty"`
	Base64    []byte `json:"base64,omitempty"`
	Size      int    `json:"size"`
	Truncated bool   `json:"truncated,omitempty"`
	// Schema is set if the bytes have a schema id. Without an error, the rest describes their JSON.
	Schema *schema.Decoding `json:"schema,omitempty"`
}
